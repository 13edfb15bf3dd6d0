import { Dial } from '../../../src/rpc/channel/dial.js';
import { PeerPace } from '../../../src/rpc/channel/peer-pace.js';
import { ProtocolRace } from '../../../src/transport/fallback/protocol-race.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';

export const IMPATIENT_DIALS: Mutant = {
  name: 'answers a slow peer with more handshakes',
  breaks: /not healthy again within 20 s/,
  install() {
    const restores = [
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
