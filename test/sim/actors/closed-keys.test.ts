import { expect } from 'chai';
import { AccessRules, installedRules } from '../../../src/access/index.js';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { checkRules } from '../../../src/cli/commands/doctor.js';
import { unary } from '../../../src/rpc/index.js';
import { listSchedules, schedule } from '../../../src/schedule/index.js';
import { rejects } from '../../support/rejects.js';
import { ActorCluster } from './actor-cluster.js';

/** The arguments of the `flotilla access set` that each finding suggests. */
function commandsFor(rules: AccessRules): string[][] {
  return checkRules(rules).flatMap(({ todo = '' }) => {
    const words = /`flotilla access set '(.*)'`$/.exec(todo)?.[1];
    return words === undefined ? [] : [words.split("' '")];
  });
}

describe('the keys of actors and schedules', () => {
  it('are closed to clients by the command that doctor suggests, and both keep working', async () => {
    const Counter = defineActor('counter', { add: unary<void, number>() });
    const counters = implementActor(Counter, {
      state: () => 0,
      handlers: { add: (actor) => actor.save(actor.state + 1).then(() => actor.state) },
    });
    let runs = 0;
    const services = [counters, schedule('job', { every: '1s' }, () => void runs++)];
    const cluster = new ActorCluster('closed');
    await cluster.begin(1, services);
    const { admin } = cluster.operator;
    const client = cluster.client();
    const { metadata } = client;
    await cluster.run(metadata.put('flotilla/actors/other', 'open by default'));
    const before = await cluster.run(admin.accessRules());
    expect(checkRules(before)[0]?.found).to.match(
      /^every client may write flotilla\/actors\/ and flotilla\/schedules\//,
    );
    for (const [who, ...rights] of commandsFor(before)) await cluster.run(admin.setAccess(who!, rights));
    expect(checkRules(await cluster.run(admin.accessRules())).map(({ state }) => state)).to.deep.equal(['ok']);

    cluster.worker('w1', services);
    await cluster.until(() => runs >= 2);
    const counter = Counter.at(client, 'a');
    expect([await cluster.run(counter.add()), await cluster.run(counter.add())]).to.deep.equal([1, 2]);
    const claim = await cluster.run(metadata.range({ prefix: 'flotilla/actors/counter/owners/' }, { limit: 1 }));
    const forbidden: (() => Promise<unknown>)[] = [
      () => metadata.put('flotilla/actors/counter/state/a', 'x'),
      () => metadata.put('flotilla/schedules/job/claim', 'x'),
      () => metadata.delete(claim.items[0]!.key),
      () => metadata.delete({ prefix: 'flotilla/' }),
    ];
    for (const write of forbidden) await rejects(cluster.run(write()), /has no right/, 'PERMISSION_DENIED');
    for (const key of ['a', 'flotilla/actors', 'flotilla/other', 'z', 'é']) await cluster.run(metadata.put(key, 'x'));
    await cluster.run(metadata.delete({ prefix: 'shop/' }));
    await cluster.run((await cluster.run(metadata.lock('job'))).release());
    expect(await cluster.run(listSchedules(metadata))).to.have.length(1);
  });

  it('are reported for each rule that covers them as a side effect, and its other permissions stay', () => {
    const rules = new AccessRules([
      ...installedRules(),
      { who: 'client:*', rights: ['read:*', 'write:shop/*'] },
      { who: 'client:copy', rights: ['write:flotilla/*', 'custom'] },
      { who: 'client:migration', rights: ['write:flotilla/actors/cart/*', 'write:flotilla/schedules/*'] },
      { who: 'worker:*', rights: ['write:*'] },
    ]);
    const parts = [
      'flotilla/..flotilla/actors/',
      'flotilla/actors0..flotilla/schedules/',
      'flotilla/schedules0..flotilla0',
    ];
    expect(commandsFor(rules)).to.deep.equal([
      ['client:copy', ...parts.map((part) => `write-range:${part}`), 'custom'],
    ]);
  });
});
