import { expect } from 'chai';
import { ConnectionError } from '../../../../src/etcd/http2/frame.js';
import { HeaderDecoder } from '../../../../src/etcd/http2/header-decoder.js';
import { encodeHeaders } from '../../../../src/etcd/http2/header-encoder.js';

function decode(decoder: HeaderDecoder, hex: string): Record<string, string> {
  return Object.fromEntries(decoder.decode(Buffer.from(hex.replaceAll(' ', ''), 'hex')).fields);
}

describe('etcd: the header decoder', () => {
  it('decodes the requests of RFC 7541, C.3, which refer to earlier ones', () => {
    const decoder = new HeaderDecoder();
    const first = { ':method': 'GET', ':scheme': 'http', ':path': '/', ':authority': 'www.example.com' };
    expect(decode(decoder, '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d')).to.deep.equal(first);
    expect(decode(decoder, '8286 84be 5808 6e6f 2d63 6163 6865')).to.deep.equal({
      ...first,
      'cache-control': 'no-cache',
    });
  });

  it('decodes the Huffman code of RFC 7541, C.4', () => {
    const decoder = new HeaderDecoder();
    expect(decode(decoder, '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff')[':authority']).to.equal('www.example.com');
    expect(decode(decoder, '8286 84be 5886 a8eb 1064 9cbf')['cache-control']).to.equal('no-cache');
    const last = decode(decoder, '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf');
    expect(last['custom-key']).to.equal('custom-value');
  });

  it('reads what the encoder writes', () => {
    const headers = [
      [':status', '200'],
      ['grpc-status', '0'],
      ['grpc-message', 'x'.repeat(300)],
    ] as const;
    expect([...new HeaderDecoder().decode(encodeHeaders(headers)).fields]).to.deep.equal(headers);
  });

  it('rejects malformed blocks', () => {
    for (const hex of ['80', 'ff', 'ffffffffffff7f', '4001', '0085ffffffffff', '3fffffff07', 'c0']) {
      expect(() => decode(new HeaderDecoder(), hex), hex).to.throw(ConnectionError);
    }
  });
});
