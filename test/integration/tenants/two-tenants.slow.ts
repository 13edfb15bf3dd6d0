/**
 * Two tenants use one cluster with default rules, and choose the same ids, keys and inputs. In each episode, one tenant
 * begins some work, and the other tries the same, and whatever else it can, in a random order. `SEED=N` tries others.
 */
import { expect } from 'chai';
import { pino } from 'pino';
import { type Logger, Prng, sample } from '../../../src/base/index.js';
import { createGateway } from '../../../src/http/index.js';
import { Cluster, ClusterClient, inThreads, readiness, type Worker } from '../../../src/index.js';
import { standardLogger } from '../../../src/system/index.js';
import { Bank, Branch, bank, lockers, Vault, vaults } from './bank.js';
import { eventsOf, feed } from './feed.js';
import { DATABASE_URL, LOGGED, marker, markersIn, RETURNED, TAGS, TENANTS, textOf } from './markers.js';
import { Party } from './party.js';
import { ACTOR, FEEDS, type Moves, SUBJECTS, type Subject } from './subjects.js';

const SEED = process.env.SEED ?? process.env.SAMPLE_SEED ?? '1';
const PATHS = ['/livez', '/readyz', '/healthz', '/metrics', '/status', '/'];

/** Writes each entry as the default logger does, and as a user's pino logger does. Neither may drop a line. */
function recordingLogger(lines: string[]): Logger {
  const write = (line: string) => void lines.push(line);
  const json = pino({}, { write });
  const at = (level: keyof Logger) => (fields: object, message: string) => {
    standardLogger({ level: 'info', write })[level](fields, message);
    json[level](fields, message);
  };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`two tenants with the same ids, over ${protocol} (SEED=${SEED})`, () => {
    const log: string[] = [];
    const logger = recordingLogger(log);
    const options = { logger, transport: { protocol } };
    const services = [bank, vaults, lockers, inThreads(Branch, new URL('./bank.js', import.meta.url), { threads: 2 })];
    const deposits: { owner: Party; id: string }[] = [];
    let cluster: Cluster;
    let gateway: ReturnType<typeof createGateway>;
    let feedWorker: Worker;
    let parties: Party[];

    before(async () => {
      cluster = await Cluster.local({ ...options, workers: 1, services, tags: () => TAGS, operators: ['operator'] });
      feedWorker = await cluster.addWorker({ services: [feed] });
      const users = new Map(TENANTS.map((name) => [`Bearer ${marker(name, 'token')}`, name]));
      const authenticate = (request: Request) => users.get(request.headers.get('authorization') ?? '');
      const names = Object.keys(Bank.methods).flatMap((method) => [`bank.${method}`, `branch.${method}`]);
      const exposed = { services: [Bank, Branch], jobs: names };
      gateway = createGateway(await cluster.client(), { ...exposed, authenticate, logger });
      const connect = async (name: string) =>
        ClusterClient.connect({ ...options, tls: await cluster.tls('client', name), directors: cluster.addresses });
      parties = await Promise.all(TENANTS.map(async (name) => new Party(name, await connect(name), gateway)));
    });

    after(async () => {
      await Promise.all(parties.map(({ client }) => client.close()));
      await cluster.close();
    });

    function expectNoLeak(steps: readonly string[]): void {
      const loggable = TENANTS.flatMap((name) => LOGGED.map((origin) => marker(name, origin)));
      const logged = log.splice(0).filter((line) => markersIn(line).some((found) => !loggable.includes(found)));
      const received = parties.flatMap((party) => {
        const allowed = RETURNED.map((origin) => marker(party.name, origin));
        const leaks = markersIn(party.received.splice(0)).filter((found) => !allowed.includes(found));
        return leaks.map((leak) => `${party.name} got ${leak}`);
      });
      expect([...received, ...logged], steps.join('; ')).to.deep.equal([]);
    }

    async function runEpisode(subject: Subject, id: string, service: string, random: Prng): Promise<void> {
      const [owner, other] = sample(parties, 2, random) as [Party, Party];
      const work = await subject.begin(owner, id, service);
      if (subject === ACTOR) deposits.push({ owner, id });
      const same = async () => await (await subject.begin(other, id, service)).outcome();
      const all: Moves = { ...work.moves, 'does the same': same, 'does the same again': same };
      const moves = Object.entries(all);
      const steps = [`${owner.name} begins in ${service}`];
      const running: Promise<unknown>[] = [];
      for (const [name, move] of sample(moves, moves.length, random)) {
        const isAwaited = random.int(3) > 0;
        steps.push(`${other.name} ${name}${isAwaited ? '' : ', and goes on'}`);
        running.push(other.attempt(() => move(other)));
        if (isAwaited) await running.at(-1);
      }
      await Promise.all(running);
      const outcome = await owner.attempt(work.outcome);
      expectNoLeak(steps);
      // The owner still gets what it has asked for, so rejecting everybody does not pass.
      const expected = subject.expected ?? new RegExp(`${owner.name}-secret-`);
      expect(textOf(outcome), steps.join('; ')).to.match(expected);
    }

    for (const [index, [name, subject]] of Object.entries(SUBJECTS).entries()) {
      it(`are kept apart in ${name}`, async () => {
        const random = new Prng(`${SEED} ${protocol} ${name}`);
        for (const service of ['bank', 'branch']) await runEpisode(subject, `${service}-${index}`, service, random);
      });
    }

    for (const [how, follow] of Object.entries(FEEDS)) {
      it(`keep their own feeds ${how} when its worker drains`, async () => {
        const feeds = parties.map((party) => follow(party, 'drain')[Symbol.asyncIterator]());
        const first = await Promise.all(feeds.map(async (events) => (await events.next()).value));
        const drained = feedWorker;
        feedWorker = await cluster.addWorker({ services: [feed] });
        await drained.drain();
        for (const [at, party] of parties.entries()) {
          const rest = await Array.fromAsync({ [Symbol.asyncIterator]: () => feeds[at]! });
          expect([first[at], ...rest]).to.deep.equal(eventsOf(party.input));
        }
        expectNoLeak(['a drain']);
      });
    }

    it('find their saved states after a deploy', async () => {
      await cluster.addWorker();
      await cluster.workers[0]?.drain();
      for (const { owner, id } of deposits) expect(await Vault.at(owner.client, id).open()).to.equal(owner.input);
      expectNoLeak(['a deploy']);
    });

    it('show nothing to an anonymous client', async () => {
      const database = readiness('database');
      const http = { listen: '127.0.0.1:0', token: 'the-token-of-the-operator' };
      const worker = await cluster.addWorker({ services: [bank, database], http });
      database.setUnready(DATABASE_URL);
      const post = { method: 'POST', body: '"may"', headers: { 'content-type': 'application/json' } };
      const replies = await Promise.all([
        ...PATHS.map((path) => fetch(`http://${worker.httpAddress}${path}`)),
        gateway(new Request('http://localhost/bank/statement', post)),
      ]);
      expect(replies.map(({ status }) => status)).to.deep.equal([200, 503, 503, 401, 401, 401, 401]);
      const texts = await Promise.all(replies.map((reply) => reply.text()));
      expect(texts.join('\n')).not.to.include('secret');
    });
  });
}
