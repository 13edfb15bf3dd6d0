import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { fuzz } from './fuzz.js';

describe('the fuzzer', () => {
  async function faultOf(name: string): Promise<{ input: string; message: string } | undefined> {
    const file = fileURLToPath(new URL(`./planted/${name}.js`, import.meta.url));
    const { fault } = await fuzz({ file, corpus: [], runs: 5_000_000, seed: '1', hangMs: 1_000 });
    return fault && { input: Buffer.from(fault.input).toString(), message: fault.message };
  }

  it('finds an error behind several branches, and shortens its input', async () => {
    expect(await faultOf('error')).to.deep.equal({ input: 'FZ!', message: 'Error: planted' });
  });

  it('stops a decoder that does not return', async () => {
    const fault = await faultOf('hang');
    expect(fault?.input).to.equal('x');
    expect(fault?.message).to.match(/has not returned/);
  });
});
