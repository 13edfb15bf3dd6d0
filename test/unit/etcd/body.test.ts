import { expect } from 'chai';
import { readObjects } from '../../../src/etcd/http/body.js';

describe('etcd: the requests in a JSON stream', () => {
  let keptBytes = 0;
  const memory = {
    take: (bytes: number) => {
      keptBytes += bytes;
      return true;
    },
    give: (bytes: number) => {
      keptBytes -= bytes;
    },
  };

  async function objectsOf(...parts: readonly string[]): Promise<string[]> {
    const found: string[] = [];
    async function* body(): AsyncGenerator<Buffer> {
      for (const part of parts) yield Buffer.from(part);
    }
    try {
      for await (const object of readObjects(body(), { memory, bodyBytesMax: 30 })) found.push(`${object}`.trim());
    } catch (error) {
      found.push((error as Error).message);
    }
    expect(keptBytes).to.equal(0);
    return found;
  }

  it('are the same wherever the body is split', async () => {
    const objects = ['{"a":{"b":"}\\"{"}}', '{}', '{"c":"\\\\","d":[{}]}'];
    const text = ` ${objects[0]}${objects[1]}\r\n${objects[2]}\n`;
    for (let at = 0; at <= text.length; at += 1) {
      expect(await objectsOf(text.slice(0, at), text.slice(at))).to.deep.equal(objects);
    }
  });

  it('end with an error at an item that is not an object, is truncated, or is too large', async () => {
    expect(await objectsOf('{}[]')).to.deep.equal(['{}', 'an object is expected']);
    expect(await objectsOf('{"a":')).to.deep.equal(['the body ends within an object']);
    expect(await objectsOf('{"a":"', 'x'.repeat(30))).to.deep.equal(['etcdserver: request is too large']);
  });
});
