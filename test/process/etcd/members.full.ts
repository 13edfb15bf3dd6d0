import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { until } from '../cli/flotilla.js';
import { etcdctl, lacksEtcdctl } from './up.js';

describe('etcdctl with a process for each director', () => {
  const founders = ['d1', 'd2', 'd3'];
  const endpoints = new Map<string, string>();
  let directors: Directors;

  before(async function () {
    const reason = lacksEtcdctl();
    if (reason !== undefined) skip(this, reason);
    const ids = [...founders, 'd4'];
    directors = await Directors.prepare(ids);
    for (const [at, port] of (await freePorts('127.0.0.1', ids.length)).entries()) {
      endpoints.set(ids[at] ?? '', `127.0.0.1:${port}`);
    }
    await Promise.all(founders.map((id) => directors.start(id, ...directors.peers(founders), ...etcd(id))));
  });

  after(async () => await directors?.close());

  const etcd = (id: string): string[] => ['--etcd', endpoints.get(id) ?? ''];

  /** Runs etcdctl as the cluster administrator. */
  async function operate(...args: string[]): Promise<string> {
    const certs = ['--cacert', 'certs/ca.crt', '--cert', 'certs/operator.crt', '--key', 'certs/operator.key'];
    const urls = founders.map((id) => `https://${endpoints.get(id)}`);
    return await etcdctl(urls, [...certs, ...args], { cwd: directors.sandbox.dir });
  }

  async function members(): Promise<string[][]> {
    return (await operate('member', 'list')).split('\n').map((line) => line.split(', '));
  }

  async function idOf(name: string): Promise<string> {
    return (await members()).find((fields) => fields[2] === name)?.[0] ?? '';
  }

  async function leader(): Promise<string | undefined> {
    const all = JSON.parse(await operate('endpoint', 'status', '-w', 'json')) as Status[];
    const at = all.findIndex(({ Status }) => Status.leader === Status.header.member_id);
    return founders[at];
  }

  it('moves the leader', async () => {
    const next = (await leader()) === 'd2' ? 'd3' : 'd2';
    expect(await operate('move-leader', await idOf(next))).to.include('Leadership transferred');
    await until(async () => (await leader()) === next);
  });

  it('adds a member that then starts, promotes it, and removes it', async () => {
    const url = `http://d4@${directors.address('d4')}`;
    expect(await operate('member', 'add', 'd4', `--peer-urls=${url}`)).to.include('added');
    expect((await members()).map(([, status]) => status)).to.include('unstarted');
    const joining = await directors.start('d4', '--join', directors.address('d1'), ...etcd('d4'));
    await until(async () => (await idOf('d4')) !== '');
    await operate('put', 'seen', 'by all');
    const own = [endpoints.get('d4') ?? ''];
    await until(async () => (await etcdctl(own, ['get', 'seen'])) === 'seen\nby all');
    // It may need some time to catch up.
    const promoted = async (): Promise<boolean> => {
      const answer = await operate('member', 'promote', await idOf('d4')).catch(String);
      return answer.includes('promoted');
    };
    await until(promoted);
    expect((await members()).map((fields) => fields.at(-1))).to.deep.equal(['false', 'false', 'false', 'false']);
    expect(await operate('member', 'remove', await idOf('d4'))).to.include('removed from cluster');
    expect((await joining.ended).stderr).to.include('MEMBER_UNKNOWN');
    expect(await members()).to.have.length(3);
  });

  it('changes members only for a cluster administrator', async () => {
    const refused = await etcdctl([endpoints.get('d1') ?? ''], ['member', 'remove', await idOf('d3')]).catch(String);
    expect(refused).to.include('etcdserver: permission denied');
  });
});

interface Status {
  readonly Status: { readonly leader: number; readonly header: { readonly member_id: number } };
}
