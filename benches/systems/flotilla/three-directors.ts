import { join } from 'node:path';
import { Director, type UserGroup } from '../../../src/index.js';
import { BenchCertificates } from '../../harness/certificates.js';
import { benchTransport } from './transport.js';

/**
 * Starts three directors in this process that store their data in `dir`, or in memory without it.
 *
 * @param groups returns the state machines of one director
 */
export async function startDirectors(
  dir: string | undefined,
  groups: () => readonly UserGroup[],
): Promise<readonly Director[]> {
  const certificates = new BenchCertificates();
  const peers: Record<string, string> = {};
  const known = Promise.withResolvers<Record<string, string>>();
  const withOthers = (id: string) => (own: string) => {
    peers[id] = own;
    if (Object.keys(peers).length === IDS.length) known.resolve(peers);
    return known.promise;
  };
  const starting = IDS.map(async (id) => {
    const tls = await certificates.issue('director', id);
    const options = { id, tls, listen: '127.0.0.1:0', groups: groups(), transport: benchTransport() };
    const storage = dir === undefined ? {} : { dataDir: join(dir, id) };
    return await Director.start({ ...options, ...storage, peers: withOthers(id) });
  });
  return await Promise.all(starting);
}

const IDS = ['d1', 'd2', 'd3'];
