import { expect } from 'chai';
import { encodeFrame, FrameReader } from '../../../../src/worker/threads/messages.js';
import { inheritedEnvironment, inheritedFlags } from '../../../../src/worker/threads/node-flags.js';

describe('a handler process', () => {
  it('receives its messages however the pipe splits them', () => {
    const withBytes = ['ä\n', undefined, 0.5, Buffer.from('\n[\n'), { traceparent: 'a' }];
    const sent = [withBytes, ['ä', undefined, 0.5], [new Float32Array([1, 2])], [2n, new Map([[1, 'x'.repeat(300)]])]];
    const bytes = Buffer.concat(sent.map(encodeFrame));
    for (let size = 1; size <= bytes.length; size++) {
      const received: unknown[] = [];
      const reader = new FrameReader((message) => received.push(message));
      for (let at = 0; at < bytes.length; at += size) reader.push(bytes.subarray(at, at + size));
      expect(received).to.deep.equal(sent);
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
