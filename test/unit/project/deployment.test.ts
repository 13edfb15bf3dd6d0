import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { createProgram } from '../../../src/cli/program.js';
import { promtool } from '../../support/promtool.js';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';

const FILES = {
  director: ['examples/systemd/flotilla-director.service', 'examples/kubernetes/directors.yaml'],
  worker: ['examples/systemd/flotilla-worker.service', 'examples/kubernetes/workers.yaml'],
};

const program = await createProgram(async () => undefined);

describe('the examples of deployments', () => {
  for (const [name, paths] of Object.entries(FILES)) {
    it(`give ${name}s only flags that exist, and all that are needed`, () => {
      const command = program.commands.find((each) => each.name() === name);
      const options = command?.options ?? [];
      for (const path of paths) {
        const commands = readProjectFile(path).replaceAll(/^#.*$/gm, '');
        const given = [...commands.matchAll(/(?<=[\s"])--[a-z][a-z-]+/g)].map(([flag]) => flag);
        expect(given.filter((flag) => !options.some(({ long }) => long === flag))).to.deep.equal([]);
        expect(given).to.include.members(options.filter(({ mandatory }) => mandatory).map(({ long }) => long));
      }
    });
  }

  for (const path of ['examples/kubernetes/directors.yaml', 'examples/kubernetes/workers.yaml']) {
    it(`meet the restricted Pod Security Standard and have a startup probe in ${path}`, () => {
      const text = readProjectFile(path).replaceAll(/^ *#.*\n/gm, '');
      const [pod = '', containers = '', volumes = ''] = text.split(/^ {6}(?:containers|volumes):$/m);
      const blockOf = (part: string, key: string): string =>
        new RegExp(`^( +)${key}:\\n(?:\\1 .*\\n)+`, 'm').exec(part)?.[0] ?? '';
      expect(blockOf(pod, 'securityContext'))
        .to.include('runAsNonRoot: true')
        .and.include('seccompProfile: { type: RuntimeDefault }');
      for (const container of containers.split(/^ {8}- /m).slice(1)) {
        expect(blockOf(container, 'securityContext'))
          .to.include('allowPrivilegeEscalation: false')
          .and.include('capabilities: { drop: [ALL] }');
        // With /readyz, Kubernetes would restart a node that waits for the others.
        expect(blockOf(container, 'startupProbe')).to.include('httpGet: { path: /livez, port: http }');
      }
      expect(containers).to.include('image:');
      expect(volumes.match(/(?<=^ {10})\w+/gm)).to.satisfy((kinds: string[]) =>
        kinds.every((kind) => ['secret', 'projected'].includes(kind)),
      );
      expect(text).to.not.match(/privileged|host(?:Network|PID|IPC|Port)|runAsUser: 0/);
    });

    it(`request as much memory as their limit allows in ${path}`, () => {
      expect(readProjectFile(path)).to.match(/requests: \{ memory: (\d+Gi) \}\n +limits: \{ memory: \1 \}/);
    });
  }

  it('let systemd signal only the node, and wait 10 s longer than its drain', () => {
    for (const [path = ''] of Object.values(FILES)) {
      const unit = readProjectFile(path);
      const drainMs = Number(/--drain-timeout (\d+)/.exec(unit)?.[1] ?? 10_000);
      expect(unit).to.match(/^KillMode=mixed$/m);
      expect(Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1]) * 1_000).to.be.at.least(drainMs + 10_000);
    }
  });

  it('allow as many open files as the book recommends', () => {
    const [, recommended = ''] = /([\d,]+) open files/.exec(readProjectFile('book/src/guide/deploying.md')) ?? [];
    for (const [path = ''] of Object.values(FILES)) {
      expect(/^LimitNOFILE=(\d+)$/m.exec(readProjectFile(path))?.[1], path).to.equal(recommended.replaceAll(',', ''));
    }
  });

  it('install an init in the image, and do not replace it', () => {
    const lastStage = readProjectFile('Dockerfile')
      .split(/^FROM /m)
      .at(-1);
    expect(lastStage)
      .to.match(/apt-get install .* tini /)
      .and.match(/^ENTRYPOINT \["tini",.* "flotilla"\]$/m);
    expect(readProjectFile('examples/docker/Dockerfile')).to.not.match(/^ENTRYPOINT/m);
    for (const [, path = ''] of Object.values(FILES)) expect(readProjectFile(path)).to.not.match(/^ +command:/m);
  });

  it('have alerts that the runbook covers', () => {
    const alerts = [...readProjectFile('examples/monitoring/alerts.yml').matchAll(/- alert: (\w+)/g)].map(
      ([, name]) => name,
    );
    const headings = [...readProjectFile('book/src/guide/troubleshooting.md').matchAll(/^### (.+)$/gm)].map(
      ([, names]) => names,
    );
    expect(headings.join(', ').split(', ').sort()).to.deep.equal(alerts.sort());
  });

  it('scale by the waiting and running calls, counted once, and by 0 for an unused method', function () {
    const expr = /query: (.*)/.exec(readProjectFile('examples/kubernetes/scaling.yaml'))?.[1];
    const input_series = ['d1', 'd2'].flatMap((instance) =>
      Object.entries({ waiting_calls: '7', busy_slots: '4' }).map(([name, values]) => ({
        series: `flotilla_queue_${name}{instance="${instance}",method="thumbs.resize"}`,
        values,
      })),
    );
    const gives = (value: number) => [{ expr, eval_time: '0m', exp_samples: [{ labels: '{}', value }] }];
    const tests = [
      { interval: '1m', input_series, promql_expr_test: gives(11) },
      { interval: '1m', input_series: [], promql_expr_test: gives(0) },
    ];
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-scaling-'));
    try {
      writeFileSync(join(dir, 'test.yml'), JSON.stringify({ tests }));
      expect(promtool(this, ['test', 'rules', join(dir, 'test.yml')])).to.match(/^0 .*SUCCESS\s*$/s);
    } finally {
      rmSync(dir, { recursive: true });
    }
  });

  it('have alerts that fire when they should, and not before', function () {
    const said = promtool(this, ['test', 'rules', join(PROJECT_ROOT, 'examples/monitoring/alerts.test.yml')]);
    expect(said).to.match(/^0 .*SUCCESS\s*$/s);
  });
});
