import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { CURRENT } from '../../compat/releases.js';
import { Namespaces } from '../../support/namespaces.js';
import { type ChaosTransport, transportOptions } from '../chaos/transports.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';

/** This process, with the gateways, nginx and the browser. */
export const CLIENT_HOST = 1;
const DIRECTOR_HOST = 2;
export const PROXY_URL = 'http://127.0.0.1:8000';
const GATEWAY_PORTS = [8001, 8002];

/**
 * The test application as users deploy it: `flotilla` processes with default options on separate hosts, and two gateways
 * behind nginx. This process must have a network namespace of its own.
 */
export class Deployment {
  readonly network = new Namespaces();
  /** The running workers by host, oldest first. */
  readonly workers = new Map<number, Started>();
  /** The running gateways by port. */
  readonly gateways = new Map<number, Started>();
  directors: Started[] = [];
  /** The highest version of the code that a worker has registered with. */
  codeVersion = 1;
  private readonly sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  private readonly started: [name: string, process: Started][] = [];
  private readonly addresses: string[];
  private readonly transport: ReturnType<typeof transportOptions>;
  private lastHost = DIRECTOR_HOST;
  private nginx: ChildProcess | undefined;

  constructor(transport: ChaosTransport, directorCount: number) {
    this.transport = transportOptions(transport, 0);
    this.addresses = Array.from({ length: directorCount }, (_, at) => `10.88.0.${DIRECTOR_HOST}:${7401 + 10 * at}`);
    this.sandbox.main = CURRENT.main;
  }

  async start(): Promise<ClusterClient> {
    const { sandbox, network, transport } = this;
    network.join(CLIENT_HOST);
    network.add(DIRECTOR_HOST);
    const options = Object.entries(transport).map(([name, value]) => `${name} = "${value}"\n`);
    sandbox.file('options.toml', `[transport]\n${options.join('')}`);
    sandbox.file('executed', '');
    await sandbox.run(['certs', 'init', '--workers', '20']);
    await this.startDirectors();
    const tls = await ensureNodeCertificate({ dir: join(sandbox.dir, 'certs'), role: 'client', id: 'operator' });
    const client = await ClusterClient.connect({ directors: this.addresses, tls, transport, logger: silentLogger });
    await client.admin.setAccess('worker:*', [
      'read:flotilla/*',
      'write:flotilla/*',
      'watch:flotilla/*',
      'call:ledger.*',
    ]);
    await Promise.all([this.addWorker(), this.addWorker(), ...GATEWAY_PORTS.map((port) => this.startGateway(port))]);
    await this.startNginx();
    return client;
  }

  async startDirectors(): Promise<void> {
    const peers = this.addresses.map((address, at) => `d${at + 1}=${address}`).join(',');
    this.directors = await Promise.all(
      this.addresses.map((address, at) => {
        const id = `d${at + 1}`;
        return this.run(id, DIRECTOR_HOST, [
          'director',
          '--id',
          id,
          '--listen',
          address,
          '--peers',
          peers,
          '--data',
          id,
        ]);
      }),
    );
  }

  async addWorker(version = this.codeVersion): Promise<void> {
    const host = ++this.lastHost;
    this.network.add(host);
    const service = fileURLToPath(new URL('./services.js', import.meta.url));
    const flags = [
      '--id',
      `w${host}`,
      '--listen',
      `10.88.0.${host}:0`,
      '--join',
      `${this.addresses}`,
      '--service',
      service,
    ];
    this.workers.set(host, await this.run(`w${host}`, host, ['worker', ...flags], { CODE_VERSION: `${version}` }));
    this.codeVersion = version;
  }

  async stopWorker(host: number, signal: NodeJS.Signals): Promise<void> {
    await stop(`w${host}`, this.workers.get(host)!, signal);
    this.workers.delete(host);
  }

  async startGateway(port: number): Promise<void> {
    const flags = ['--listen', `${port}`, '--connect', `${this.addresses}`, '--as', 'client'];
    this.gateways.set(
      port,
      await this.run(`gateway-${port}`, CLIENT_HOST, ['gateway', 'work.*', 'ledger.*', ...flags]),
    );
  }

  async stopGateway(port: number): Promise<void> {
    await stop(`gateway-${port}`, this.gateways.get(port)!, 'SIGTERM');
    this.gateways.delete(port);
  }

  /** What the handlers have recorded, in order. */
  executed(): string[] {
    return readFileSync(join(this.sandbox.dir, 'executed'), 'utf8').split('\n').slice(0, -1);
  }

  /** The log lines of all processes that have run. */
  logs(): { name: string; line: string }[] {
    return this.started.flatMap(([name, { stderr }]) =>
      stderr
        .split('\n')
        .slice(0, -1)
        .map((line) => ({ name, line })),
    );
  }

  /** The errors that nginx has logged. */
  proxyErrors(): string[] {
    return readFileSync(join(this.sandbox.dir, 'nginx.log'), 'utf8').split('\n');
  }

  close(): void {
    this.nginx?.kill('SIGKILL');
    for (const [, { child }] of this.started) child.kill('SIGKILL');
    this.network.close();
  }

  private async run(name: string, host: number, args: string[], env = {}): Promise<Started> {
    this.sandbox.prefix = this.network.prefixFor(host);
    const started = this.sandbox.start([...args, '--config', 'options.toml'], env);
    this.started.push([name, started]);
    await started.sees(/^flotilla: ready/m);
    return started;
  }

  /** Buffering, timeouts and the HTTP version are nginx's defaults. */
  private async startNginx(): Promise<void> {
    const { sandbox } = this;
    const config = `daemon off; master_process off; pid nginx.pid; error_log nginx.log; events {}
      http {
        access_log off;
        ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')}
        upstream gateways { ${GATEWAY_PORTS.map((port) => `server 127.0.0.1:${port} max_fails=0;`).join(' ')} }
        server {
          listen ${new URL(PROXY_URL).host};
          location = / { default_type text/html; return 200 '<!doctype html>'; }
          location / { proxy_pass http://gateways; proxy_set_header Host $http_host; }
        }
      }`;
    const args = ['-p', sandbox.dir, '-e', 'stderr', '-c', sandbox.file('nginx.conf', config)];
    this.nginx = spawn(process.env.NGINX_PATH ?? 'nginx', args, { stdio: 'inherit' });
    await until(async () => (await fetch(PROXY_URL).catch(() => undefined))?.ok === true);
  }
}

/** Throws if the process does not exit in time, or fails instead of draining. */
async function stop(name: string, started: Started, signal: NodeJS.Signals): Promise<void> {
  const { child } = started;
  const outcome = await started.signal(signal);
  if (signal !== 'SIGKILL' && outcome.code !== 0) {
    throw new Error(`${name} ended with ${child.signalCode ?? outcome.code} after ${signal}`);
  }
}
