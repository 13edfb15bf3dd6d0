import type { SocketAddress } from '../base/index.js';
import type { ClientSettings } from '../config/index.js';
import type { Directors } from '../discovery/index.js';
import { channelOpener, type NodeRuntime } from '../node/index.js';
import type { CallContext, ServerInterceptor } from '../rpc/index.js';
import { assembleClient } from './assemble.js';
import { ClusterClient } from './cluster-client.js';
import { type ClientOfNode, ContextClient } from './context-client.js';

export interface NodeClientOptions {
  /** The sockets and the certificate of the node. The node closes them. */
  readonly runtime: NodeRuntime;
  readonly settings: ClientSettings;
  /** A worker's view of the directors, or a director's own address. */
  readonly directors: Directors | readonly SocketAddress[];
  /** The interceptors of the node. Those with a `client` also wrap the calls of this client. */
  readonly interceptors: readonly ServerInterceptor[];
  /** The client calls only directors, so it needs no copy of the registry. Default false. */
  readonly directorsOnly?: boolean;
  /** Receives the deny list before the client learns of workers. A director needs none, because it has the list itself. */
  readonly onDenied?: (fingerprints: readonly string[]) => void;
}

/**
 * The client of a node that serves calls. It watches the registry from its first use or from {@link prepare}, so nodes that
 * only serve put no extra load on the directors.
 */
export class NodeClient implements ClientOfNode {
  isReady = false;
  /** Resolves when {@link prepare} has the list of workers, or has waited for it in vain. */
  prepared: Promise<unknown> | undefined;
  private readonly options: NodeClientOptions;
  private opened: ClusterClient | undefined;
  private beginning: Promise<void> | undefined;

  constructor(options: NodeClientOptions) {
    this.options = options;
  }

  get client(): ClusterClient {
    this.opened ??= this.open();
    return this.opened;
  }

  /** @throws RpcError `CONNECT_FAILED` when no director answers within 10 s */
  async ready(): Promise<ClusterClient> {
    const { client } = this;
    if (!this.isReady) {
      this.beginning ??= client.begin(CONNECT_TIMEOUT_MS).finally(() => {
        this.beginning = undefined;
      });
      await this.beginning;
      this.isReady = this.opened === client;
    }
    return client;
  }

  /** Starts watching the registry before any call needs it, because no director may be reachable then. */
  prepare(): void {
    // The watcher keeps trying after this error.
    this.prepared ??= this.ready().catch(() => undefined);
  }

  /** The client for the handler of a call. */
  within(context: CallContext): ContextClient {
    return new ContextClient(this, context);
  }

  /** Releases the locks and resigns the leaderships of the client, and closes it. */
  async drain(): Promise<void> {
    await this.opened?.drain({ timeoutMs: 0 });
  }

  async close(): Promise<void> {
    await this.opened?.close();
  }

  private open(): ClusterClient {
    const { runtime, settings, directors, directorsOnly = false, onDenied } = this.options;
    const interceptors = this.options.interceptors.flatMap(({ client }) => client ?? []);
    const parts = {
      runtime,
      settings,
      directors,
      open: channelOpener(runtime, settings),
      strategy: undefined,
      ownId: runtime.identity.role === 'worker' ? runtime.identity.id : undefined,
      watching: { directorsOnly, onDenied },
      // The application may close this client. The next use opens a new one.
      dispose: async () => {
        this.opened = undefined;
        this.isReady = false;
      },
    };
    return ClusterClient.assemble(assembleClient({ ...parts, interceptors, warmMax: 0, slowStartMs: SLOW_START_MS }));
  }
}

const CONNECT_TIMEOUT_MS = 10_000;
const SLOW_START_MS = 3_000;
