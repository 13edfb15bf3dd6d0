import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Figure } from '../../harness/row.js';
import { environmentOf } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';
import type { Deployment } from './deployment.js';

/**
 * Runs a new process that makes one call, and measures it from its start to its exit.
 *
 * @param entry the URL of the module that a Flotilla client imports
 */
export async function measureOneCall(
  { system, address }: Pick<Deployment, 'system' | 'address'>,
  files: TlsMaterial,
  entry: string,
): Promise<Figure[]> {
  const folder = system === 'nats' ? 'nats' : 'flotilla';
  const program = fileURLToPath(new URL(`../${folder}/one-call.js`, import.meta.url));
  const args = [program, address, files.ca, files.cert, files.key, entry];
  const startMs = performance.now();
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    env: environmentOf(system),
    timeout: 120_000,
  });
  const wallMs = performance.now() - startMs;
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(stdout) as NodeJS.ResourceUsage;
  return [
    { metric: 'wallMs', value: wallMs, unit: 'ms' },
    { metric: 'clientCpuMs', value: (userCPUTime + systemCPUTime) / 1_000, unit: 'ms' },
    { metric: 'clientRssMiB', value: maxRSS / 1_024, unit: 'MiB' },
  ];
}
