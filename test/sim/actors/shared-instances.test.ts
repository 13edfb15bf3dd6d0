import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { unary } from '../../../src/rpc/index.js';
import { type Script, ScriptedCluster, type ScriptedOptions } from './scripted.js';

class Settings {
  plan = 'free';
  addOns: string[] = [];
}

class Profile {
  settings: Settings | undefined;
}

describe('a class instance that actors save', () => {
  const WARNING = [{ type: 'scripted', class: 'Settings' }];
  let cluster: ScriptedCluster<unknown>;
  let defaults: Settings;
  const start = async (options: Partial<ScriptedOptions<unknown>> = {}) => {
    defaults = new Settings();
    cluster = await new ScriptedCluster<unknown>('instances').start(1, { state: () => ({}), ...options });
  };
  const call = (key: string, script: Script<unknown>) => cluster.run(cluster.call(key, script));
  const save = (key: string, state: unknown = { defaults }) => call(key, (actor) => actor.save(state));
  const settingsIn = (state: unknown) => (state as { defaults: Settings }).defaults;
  const warnings = () => cluster.warningsWith('several actors share');

  for (const [place, wrap] of Object.entries<(settings: Settings) => unknown>({
    'is the state': (settings) => settings,
    'is in a field': (settings) => ({ settings }),
    'is in an array': (settings) => [[settings]],
    'is in a Map': (settings) => new Map([['settings', settings]]),
    'is in another instance': (settings) => Object.assign(new Profile(), { settings }),
    'is frozen, but its array is not': (settings) => Object.freeze(settings),
    'shares only an array': (settings) => Object.assign(new Settings(), settings),
  })) {
    it(`causes one warning if it ${place}`, async () => {
      await start();
      await save('ann', wrap(defaults));
      expect(warnings()).to.deep.equal([]);
      for (const key of ['bob', 'cy']) {
        await save(key, wrap(defaults));
        expect(warnings()).to.deep.equal(WARNING);
      }
    });
  }

  it('causes a warning for actors of different types with the same key', async () => {
    const Team = defineActor('team', { open: unary<void, void>() });
    const teams = implementActor(Team, { state: () => ({}), handlers: { open: (team) => team.save({ defaults }) } });
    await start();
    await cluster.grant([teams]);
    cluster.worker('w2', [teams]);
    await cluster.pass(500);
    await cluster.run(Team.at(cluster.operator, 'ann').open());
    await save('ann');
    expect(warnings()).to.deep.equal(WARNING);
  });

  it('causes a warning in the update of a stream', async () => {
    await start();
    await save('ann');
    await cluster.run(
      cluster.read('bob', async function* (actor) {
        yield await actor.update(() => ({ defaults }));
      }),
    );
    expect(warnings()).to.deep.equal(WARNING);
  });

  it('causes none if one actor saves it again after a reactivation', async () => {
    await start({ idleMs: 1_000 });
    await save('ann');
    await cluster.pass(2_000);
    expect(await call('ann', ({ state }) => settingsIn(state) === defaults)).to.equal(false);
    await save('ann');
    expect(warnings()).to.deep.equal([]);
  });

  it('causes none if it is deeply frozen', async () => {
    await start();
    Object.freeze(Object.freeze(defaults).addOns);
    for (const key of ['ann', 'bob']) await save(key);
    expect(warnings()).to.deep.equal([]);
  });

  it("is separate for each of them with copyState: 'always', as the warning advises", async () => {
    await start({ copyState: 'always' });
    for (const key of ['ann', 'bob']) await save(key);
    await call('ann', (actor) => {
      settingsIn(actor.state).plan = 'premium';
      return actor.save(actor.state);
    });
    expect(await call('bob', ({ state }) => settingsIn(state).plan)).to.equal('free');
    expect(warnings()).to.deep.equal([]);
  });

  it('does not keep an actor from starting whose handle throws when it is examined', async () => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    const derived = Object.create(proxy);
    revoke();
    await start({ state: () => ({ db: Object.assign(new Profile(), { query() {}, proxy, derived }) }) });
    expect(await call('ann', () => 'started')).to.equal('started');
  });

  describe('and that state() returns', () => {
    beforeEach(() => start({ state: () => ({ defaults }) }));

    it('is shared without a warning until an actor saves it', async () => {
      for (const key of ['ann', 'bob']) await call(key, () => undefined);
      expect(warnings()).to.deep.equal([]);
      await save('ann');
      expect(warnings()).to.deep.equal(WARNING);
    });

    it('causes a warning when another actor starts with it', async () => {
      await save('ann');
      expect(warnings()).to.deep.equal([]);
      await call('bob', () => undefined);
      expect(warnings()).to.deep.equal(WARNING);
    });
  });
});
