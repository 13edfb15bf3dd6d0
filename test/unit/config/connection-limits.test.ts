import { expect } from 'chai';
import { type Options, parseOptions, parseWorkerOptions } from '../../../src/config/index.js';

for (const parse of [parseOptions, parseWorkerOptions]) {
  describe(`the connection limits of ${parse.name}`, () => {
    /** The limit per certificate, and that per socket. */
    function limitsOf(options: Options, memoryGiB = 64): number[] {
      const { rpc, transport } = parse(options, memoryGiB * 2 ** 30);
      return [rpc.connectionsPerPeerMax, transport.connectionsMax];
    }

    it('follow the memory of the node', () => {
      expect(limitsOf({})).to.deep.equal([16_384, 32_768]);
      expect(limitsOf({}, 2)).to.deep.equal([4_096, 8_192]);
      expect(limitsOf({}, 0.25)).to.deep.equal([1_024, 4_096]);
    });

    it('leave connections to other certificates when only one of them is set', () => {
      expect(limitsOf({ transport: { connectionsMax: 8_000 } })).to.deep.equal([4_000, 8_000]);
      expect(limitsOf({ rpc: { connectionsPerPeerMax: 50_000 } }, 1)).to.deep.equal([50_000, 100_000]);
    });

    it('are not lowered below those of earlier releases by the other one', () => {
      expect(limitsOf({ transport: { connectionsMax: 1_500 } })).to.deep.equal([1_024, 1_500]);
      expect(limitsOf({ rpc: { connectionsPerPeerMax: 8 } }, 0.25)).to.deep.equal([8, 4_096]);
    });
  });
}
