import { Readable } from 'node:stream';
import { expect } from 'chai';
import { type ConnectEnvelope, encodeEnvelope, readEnvelopes } from '../../../../src/http/browser/envelope.js';
import { rejects } from '../../../support/rejects.js';

describe('the envelopes of Connect', () => {
  const envelopes = ['"ä😀"', '', '{}'].map((text, flags) => ({ flags, text }));
  const bytes = Buffer.concat(envelopes.map(({ flags, text }) => encodeEnvelope(flags, text)));
  const read = (...chunks: Uint8Array[]): Promise<ConnectEnvelope[]> =>
    Readable.from(readEnvelopes(Readable.from(chunks))).toArray();

  it('are read wherever the chunks end', async () => {
    for (let at = 0; at <= bytes.length; at++) {
      expect(await read(bytes.subarray(0, at), bytes.subarray(at))).to.deep.equal(envelopes);
    }
    expect(await read(...Array.from(bytes, (byte) => Uint8Array.of(byte)))).to.deep.equal(envelopes);
  });

  it('are rejected when they are truncated', async () => {
    for (const end of [1, 5, 7]) await rejects(read(bytes.subarray(0, end)), /ends within an envelope/);
  });
});
