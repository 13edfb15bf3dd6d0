import { expect } from 'chai';
import { encodeFrame, FrameReader } from '../../../../src/worker/threads/messages.js';
import { inheritedEnvironment, inheritedFlags } from '../../../../src/worker/threads/node-flags.js';
import { smallJson } from '../../../../src/worker/threads/values.js';

describe('a handler process', () => {
  it('receives its messages however the pipe splits them', () => {
    const sent = [['ä', undefined, 0.5], [new Float32Array([1, 2])], [2n, new Map([[1, 'x'.repeat(300)]])]];
    const bytes = Buffer.concat(sent.map(encodeFrame));
    for (let size = 1; size <= bytes.length; size++) {
      const received: unknown[] = [];
      const reader = new FrameReader((message) => received.push(message));
      for (let at = 0; at < bytes.length; at += size) reader.push(bytes.subarray(at, at + size));
      expect(received).to.deep.equal(sent);
    }
  });

  it('receives JSON only for values that JSON reproduces', () => {
    expect(smallJson({ a: [1, 'b', null, true] })).to.equal('{"a":[1,"b",null,true]}');
    for (const a of [
      undefined,
      -0,
      Number.NaN,
      1n,
      new Date(),
      new Map(),
      Buffer.alloc(1),
      new Array(1),
      new Error('a'),
    ]) {
      expect(smallJson({ a })).to.equal(undefined);
    }
  });

  it('inherits loaders and limits, but neither the program nor the debugger of its worker', () => {
    const flags = ['--inspect=9229', '--import', 'tsx', '--input-type', 'module', '-e', 'start()', '--expose-gc'];
    expect(inheritedFlags(flags)).to.deep.equal(['--import', 'tsx', '--expose-gc']);
  });

  it('inherits the same from NODE_OPTIONS, and a debugger that takes a free port', () => {
    const kept = '--require "/a \\" --watch  b.js" --inspect=127.0.0.1:0';
    const NODE_OPTIONS = `--input_type module "--inspect-brk=9230" ${kept} --watch`;
    expect(inheritedEnvironment({ NODE_OPTIONS, HOME: '/' })).to.deep.equal({ NODE_OPTIONS: kept, HOME: '/' });
    expect(inheritedEnvironment({ HOME: '/' })).to.deep.equal({ HOME: '/' });
  });
});
