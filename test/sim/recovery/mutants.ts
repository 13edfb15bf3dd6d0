import { Dial } from '../../../src/rpc/channel/dial.js';
import { PeerPace } from '../../../src/rpc/channel/peer-pace.js';
import { ProtocolRace } from '../../../src/transport/fallback/protocol-race.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import { MeteredProcess } from './metered-process.js';

/** Also what a node does on a system that reports no scheduler times. */
export const IGNORES_STARVATION: Mutant = {
  name: 'ignores that it waits for a core',
  breaks: /not healthy again within 20 s/,
  install: () => replace(MeteredProcess.prototype, 'schedulerTimes', () => undefined),
};

export const IMPATIENT_DIALS: Mutant = {
  name: 'answers a slow peer with more handshakes',
  breaks: /not healthy again within 20 s/,
  install() {
    const restores = [
      IGNORES_STARVATION.install(),
      replace(ProtocolRace.prototype, 'startProbe', function raceTls(this: { tryTcp(): void }) {
        this.tryTcp();
      }),
      replaceGetter(Dial.prototype, 'isAnswered', () => false),
      replaceGetter(PeerPace.prototype, 'patienceMs', () => 0),
    ];
    return () => {
      for (const restore of restores) restore();
    };
  },
};
