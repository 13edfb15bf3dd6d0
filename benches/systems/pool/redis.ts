import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { redisServer } from '../../harness/programs.js';
import { freeTcpPorts } from '../raft/free-port.js';

/** Starts Redis without TLS. With `dir`, it fsyncs each write there before it replies; otherwise it stores nothing. */
export async function startRedis(dir?: string): Promise<{ port: number; stop(): Promise<unknown> }> {
  const persistence =
    dir === undefined ? ['no'] : ['yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', '0', '--dir', dir];
  const [port = 0] = await freeTcpPorts(1);
  const args = ['--bind', '127.0.0.1', '--port', String(port), '--save', '', '--appendonly', ...persistence];
  const redis = spawn(redisServer(), args, { stdio: ['ignore', 'pipe', 'inherit'] });
  await new Promise<void>((resolve, reject) => {
    let log = '';
    redis.stdout.on('data', (chunk) => {
      log += chunk;
      if (log.includes('Ready to accept connections')) resolve();
    });
    redis.on('error', reject);
    redis.on('exit', () => reject(new Error(`redis-server ended: ${log}`)));
  });
  return { port, stop: async () => redis.kill('SIGKILL') && (await once(redis, 'exit')) };
}
