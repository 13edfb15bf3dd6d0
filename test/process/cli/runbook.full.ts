import { spawn } from 'node:child_process';
import { chmodSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { readProjectFile } from '../../unit/project/project-root.js';
import { Directors } from './directors.js';
import { Sandbox, type Started, until } from './flotilla.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

/** A command of the page, and what it prints according to the page. */
interface Step {
  readonly command: string;
  readonly expected: readonly string[];
}

/** The commands below each heading. */
function readRunbook(): ReadonlyMap<string, readonly Step[]> {
  const [, ...sections] = readProjectFile('book/src/guide/troubleshooting.md').split(/^### /m);
  return new Map(
    sections.map((section) => {
      const [heading = ''] = section.split('\n');
      const blocks = [...section.matchAll(/^```console\n(.*?)^```$/gms)].map(([, block = '']) => block);
      const steps = blocks.flatMap((block) => {
        return block.split(/^\$ /m).flatMap((part): Step[] => {
          const [command = '', ...expected] = part.trimEnd().split('\n');
          return command === '' ? [] : [{ command, expected }];
        });
      });
      return [heading, steps];
    }),
  );
}

/** Three directors and a worker, with a shell in their directory that has `flotilla`. */
class Scene {
  readonly directors: Directors;
  private readonly env: Record<string, string>;
  private worker: Started | undefined;

  private constructor(directors: Directors, env: Record<string, string>) {
    this.directors = directors;
    this.env = env;
  }

  static async start(): Promise<Scene> {
    const directors = await Directors.prepare(['d1', 'd2', 'd3', 'd4'], new Sandbox(PRODUCTION_TIMEOUTS));
    const { sandbox } = directors;
    await sandbox.run(['certs', 'init', '--directors', '4', '--workers', '1']);
    const command = sandbox.file('flotilla', `#!/bin/sh\nexec '${process.execPath}' '${sandbox.main}' "$@"\n`);
    chmodSync(command, 0o755);
    const founders = ['d1', 'd2', 'd3'];
    const peers = directors.peers(founders);
    const [first] = await Promise.all(founders.map((id) => directors.start(id, ...peers, ...FLAGS)));
    const [, http = ''] = (await first?.sees(/ http=(\S+)/)) ?? [];
    const scene = new Scene(directors, {
      ...(process.env as Record<string, string>),
      PATH: `${sandbox.dir}:${process.env.PATH}`,
      FLOTILLA_CONNECT: founders.map((id) => directors.address(id)).join(),
      METRICS: `http://${http}/metrics`,
    });
    scene.worker = sandbox.start([
      'worker',
      '--id',
      'w1',
      '--listen',
      '127.0.0.1:0',
      '--join',
      directors.address('d1'),
    ]);
    await scene.worker.sees(/^flotilla: ready/m);
    return scene;
  }

  /** What a command prints on both streams. */
  async shell(command: string): Promise<string> {
    const child = spawn('sh', ['-c', `${command} 2>&1`], { cwd: this.directors.sandbox.dir, env: this.env });
    let printed = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      printed += text;
    });
    await new Promise((resolve) => child.once('close', resolve));
    return printed;
  }

  /** Runs a command. A read-only one is retried until the cluster has detected the fault. */
  async check({ command, expected }: Step): Promise<void> {
    let last = '';
    for (;;) {
      const printed = await this.shell(command);
      const missing = firstMissing(expected, printed);
      if (missing === undefined) return;
      if (!/^flotilla (?:status|top|doctor)/.test(command)) expect(printed, command).to.include(missing);
      const said = `${missing} <> ${printed.split('\n')[0]}`;
      if (said !== last) console.log(`      ... ${said}`);
      last = said;
    }
  }

  /** Alternately pauses and resumes the worker until the returned function is called. */
  starveWorker(): () => void {
    let isStopped = false;
    const timer = setInterval(() => {
      isStopped = !isStopped;
      this.worker?.child.kill(isStopped ? 'SIGSTOP' : 'SIGCONT');
    }, 700);
    return () => {
      clearInterval(timer);
      this.worker?.child.kill('SIGCONT');
    };
  }
}

/** The first expected line that is missing, matching in order. `...` matches anything. */
function firstMissing(expected: readonly string[], printed: string): string | undefined {
  const lines = printed.split('\n');
  let at = 0;
  for (const line of expected) {
    const parts = line
      .trim()
      .split(/\s*\.\.\.\s*/)
      .map((part) => {
        return part.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll(/\s+/g, '\\s+');
      });
    const found = lines.findIndex(
      (each, index) => index >= at && new RegExp(`^\\s*${parts.join('.*')}\\s*$`).test(each),
    );
    if (found < 0) return line;
    at = found + 1;
  }
  return undefined;
}

const FLAGS = [
  ...['--metadata-memory', '16MiB', '--backup-interval', '5s'],
  ...['--backup-command', 'if [ -e broken ]; then echo no such bucket >&2; exit 1; fi'],
];

/** Breaks the cluster before the commands of a section. Returns a function that repairs it. */
const BREAKS: Readonly<Record<string, (scene: Scene) => Promise<() => unknown>>> = {
  FlotillaNodeDown: async ({ directors }) => {
    await directors.kill('d3');
    return async () => {
      await directors.start('d4', '--join', directors.address('d1'), ...FLAGS);
      await directors.output(['member', 'promote', 'd4'], ['d1', 'd2']);
    };
  },
  FlotillaNoLeader: async ({ directors }) => {
    await Promise.all(['d2', 'd4'].map((id) => directors.kill(id)));
    return () => Promise.all(['d2', 'd4'].map((id) => directors.start(id, ...FLAGS)));
  },
  FlotillaMetadataFull: async ({ directors }) => {
    const { metadata } = await directors.client();
    const fill = async (): Promise<void> => {
      for (let key = 0; ; key += 1) await metadata.put(`orders/${key}`, Buffer.alloc(20_000));
    };
    const error = await fill().catch((thrown: unknown) => thrown);
    expect(error).to.have.property('reason', 'KV_FULL');
    return async () => {
      const write = () =>
        metadata.put('orders/new', 'is possible again').then(
          () => true,
          () => false,
        );
      await until(write);
    };
  },
  FlotillaBackupMissing: async ({ directors: { sandbox } }) => {
    writeFileSync(join(sandbox.dir, 'broken'), '');
    return () => rmSync(join(sandbox.dir, 'broken'));
  },
  FlotillaEventLoopDelay: async (scene) => scene.starveWorker(),
};

describe('the runbook', () => {
  let scene: Scene;

  before(async () => {
    scene = await Scene.start();
  });
  after(async () => {
    await scene.directors.close();
    await scene.directors.sandbox.clean();
  });

  for (const [heading, steps] of readRunbook()) {
    if (steps.length === 0) continue;
    it(`is right about ${heading}`, async () => {
      const fix = await BREAKS[heading]?.(scene);
      for (const step of steps) await scene.check(step);
      await fix?.();
    });
  }
});
