import type { ClusterSnapshot, NodeView, PathView } from '../snapshot.js';
import { ms } from './format.js';
import { Panel } from './panel.js';

type Point = { readonly x: number; readonly y: number };

/**
 * A diagram of the nodes, with round-trip times between directors and from the leader to each worker, and a table of
 * all pairs.
 */
export function ClusterMap({ snapshot }: { readonly snapshot: ClusterSnapshot }) {
  const { nodes, paths, nodesLeftOut, transports } = snapshot;
  const directors = nodes.filter(({ role }) => role === 'director');
  const workers = nodes.filter(({ role }) => role === 'worker').slice(0, WORKERS_MAX);
  const points = new Map<string, Point>([
    // The two rings point in opposite directions, so that fewer lines cross labels.
    ...(directors.length === 1 ? ring(directors, 0, 0, 0) : ring(directors, 62, 48, firstAngle(directors, -1))),
    ...ring(workers, 172, 104, firstAngle(workers, 1)),
  ]);
  const leader = directors.find(({ isLeader }) => isLeader);
  const drawn = paths.filter(({ from, to, isCut }) => {
    const both = [from, to].map((id) => nodes.find((node) => node.id === id));
    const isOfDirectors = both.every((node) => node?.role === 'director');
    return isCut || isOfDirectors || both.includes(leader);
  });
  const hidden = nodes.length - directors.length - workers.length + nodesLeftOut;
  return (
    <Panel id="nodes" title="Nodes" note="round trips in ms">
      <svg
        class="map"
        viewBox="0 0 420 276"
        role="img"
        aria-label={`leader: ${leader?.id ?? 'none'}; the table lists the round-trip times`}
      >
        {drawn.map((path) => (
          <Edge key={`${path.from} ${path.to}`} path={path} points={points} isLabelled={isBetween(path, directors)} />
        ))}
        {[...directors, ...workers].map((node) => (
          <Node
            key={`${node.role} ${node.id}`}
            node={node}
            point={points.get(node.id)}
            path={pathOf(paths, leader, node)}
          />
        ))}
      </svg>
      {hidden > 0 && <p class="note">and {hidden} more workers</p>}
      <PathTable nodes={nodes} paths={paths} />
      {transports !== undefined && <p class="note">{transports}</p>}
    </Panel>
  );
}

function Edge(props: {
  readonly path: PathView;
  readonly points: ReadonlyMap<string, Point>;
  readonly isLabelled: boolean;
}) {
  const { path, points, isLabelled } = props;
  const [a, b] = [points.get(path.from), points.get(path.to)];
  if (a === undefined || b === undefined) return null;
  return (
    <g class={path.isCut ? 'edge cut' : 'edge'}>
      <line x1={a.x} y1={a.y} x2={b.x} y2={b.y} />
      {(isLabelled || path.isCut) && (
        <text x={(a.x + b.x) / 2} y={(a.y + b.y) / 2 + 4}>
          {path.isCut ? '✕' : ms(path.roundTripMs)}
        </text>
      )}
    </g>
  );
}

function Node(props: {
  readonly node: NodeView;
  readonly point: Point | undefined;
  readonly path: PathView | undefined;
}) {
  const { node, point, path } = props;
  if (point === undefined) return null;
  const { id, role, state, isLeader } = node;
  const isHealthy = state === 'well' || state === 'draining';
  const detail = detailOf(node, path);
  const isAbove = point.y < CENTRE.y - 10;
  return (
    <g
      class={`node ${role} ${isHealthy ? '' : 'bad'} ${isLeader ? 'leader' : ''}`}
      transform={`translate(${point.x} ${point.y})`}
    >
      {role === 'director' ? <rect x={-7} y={-7} width={14} height={14} rx={3} /> : <circle r={5.5} />}
      <text y={isAbove ? -24 : 20}>{id}</text>
      {detail !== '' && (
        <text class="detail" y={isAbove ? -12 : 32}>
          {detail}
        </text>
      )}
    </g>
  );
}

function detailOf({ role, state, isLeader }: NodeView, path: PathView | undefined): string {
  if (state !== 'well') return state;
  if (isLeader) return 'leader';
  return role === 'worker' && path?.roundTripMs !== undefined ? ms(path.roundTripMs) : '';
}

function isBetween({ from, to }: PathView, nodes: readonly NodeView[]): boolean {
  return [from, to].every((id) => nodes.some((node) => node.id === id));
}

/** The angle of a ring's first node. An odd number of nodes has one at the top (`side` -1) or at the bottom (1). */
function firstAngle({ length }: readonly NodeView[], side: 1 | -1): number {
  return (side * Math.PI) / 2 + (length % 2 === 0 ? Math.PI / length : 0);
}

function ring(nodes: readonly NodeView[], radiusX: number, radiusY: number, first: number): [string, Point][] {
  return nodes.map(({ id }, at) => {
    const angle = first + (at / nodes.length) * 2 * Math.PI;
    return [id, { x: CENTRE.x + radiusX * Math.cos(angle), y: CENTRE.y + radiusY * Math.sin(angle) }];
  });
}

/**
 * The round-trip time of each pair, as a lower-triangular table. Directors come first, then workers with a broken link.
 */
function PathTable({ nodes, paths }: { readonly nodes: readonly NodeView[]; readonly paths: readonly PathView[] }) {
  const cut = new Set(paths.filter(({ isCut }) => isCut).flatMap(({ from, to }) => [from, to]));
  const shown = [...nodes].sort((a, b) => weight(b, cut) - weight(a, cut)).slice(0, NODES_MAX);
  if (shown.length < 2) return null;
  return (
    <div class="table paths">
      <table>
        <caption class="hidden">Round trips between the nodes in milliseconds</caption>
        <thead>
          <tr>
            <td />
            {shown.slice(0, -1).map(({ id }) => (
              <th key={id} scope="col">
                {id}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.slice(1).map((node, row) => (
            <tr key={node.id}>
              <th scope="row">{node.id}</th>
              {shown.slice(0, -1).map((other, column) => (
                <Cell key={other.id} path={column > row ? undefined : pathOf(paths, node, other)} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {nodes.length > shown.length && (
        <p class="note">
          {shown.length} of {nodes.length} nodes
        </p>
      )}
    </div>
  );
}

function pathOf(
  paths: readonly PathView[],
  a: { readonly id: string } | undefined,
  b: { readonly id: string },
): PathView | undefined {
  return paths.find(({ from, to }) => (from === a?.id && to === b.id) || (to === a?.id && from === b.id));
}

function Cell({ path }: { readonly path: PathView | undefined }) {
  if (path === undefined) return <td />;
  return path.isCut ? <td class="bad">✕ cut</td> : <td>{ms(path.roundTripMs)}</td>;
}

function weight({ id, role }: NodeView, cut: ReadonlySet<string>): number {
  return Number(role === 'director') * 2 + Number(cut.has(id));
}

const CENTRE = { x: 210, y: 132 };
const WORKERS_MAX = 16;
const NODES_MAX = 8;
