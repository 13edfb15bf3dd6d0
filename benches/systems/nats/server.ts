import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { natsServer } from '../../harness/programs.js';
import { processCpuMs } from '../raft/process-cpu.js';
import type { BenchServer, Site, TlsMaterial } from '../types.js';
import { natsConnection } from './client.js';

/** Starts nats-server with mutual TLS, and answers its requests in this process. Both count as the server. */
export async function start(tls: TlsMaterial, site?: Site): Promise<BenchServer> {
  if (site === undefined) throw new Error('nats-server needs certificate files');
  const { port, pid } = await startBroker(site.files);
  const connection = await natsConnection(port, tls);
  connection.subscribe('echo', { callback: (_error, message) => void message.respond(message.data) });
  await connection.flush();
  const otherUsage = async () => {
    const status = await readFile(`/proc/${pid}/status`, 'utf8');
    const cpuMs = (await processCpuMs(pid)) ?? 0;
    return { cpuUs: cpuMs * 1_000, rssBytes: Number(/VmRSS:\s*(\d+)/.exec(status)?.[1]) * 1_024 };
  };
  return { port, otherUsage };
}

/** Starts nats-server with mutual TLS. It ends with this process. */
export async function startBroker(files: TlsMaterial): Promise<{ port: number; pid: number }> {
  const { ca, cert, key } = files;
  const args = ['--addr=127.0.0.1', '--port=-1', '--tlsverify', '--tlscacert', ca, '--tlscert', cert, '--tlskey', key];
  const broker = spawn(natsServer(), args, { stdio: ['ignore', 'ignore', 'pipe'] });
  process.on('exit', () => broker.kill('SIGKILL'));
  const port = await new Promise<number>((resolve, reject) => {
    let last = '';
    createInterface(broker.stderr).on('line', (line) => {
      last = line;
      const [, digits] = /client connections on .*:(\d+)/.exec(line) ?? [];
      if (digits !== undefined) resolve(Number(digits));
    });
    broker.on('close', () => reject(new Error(`nats-server exited: ${last}`)));
  });
  return { port, pid: broker.pid ?? 0 };
}
