import { expect } from 'chai';
import { CLOSE_CODES } from '../../../../src/base/index.js';
import { BufferBudget } from '../../../../src/transport/index.js';
import { describeTransports } from '../tcp/support.js';
import { closeEndpoints, connect, echo, listen, openStream, until, type Watched, write } from './support.js';

const MiB = 1024 * 1024;

describeTransports('a node whose peers do not read the replies they requested', (endpoint) => {
  afterEach(closeEndpoints);

  it('buffers at most its budget across all connections, and keeps serving others', async () => {
    const buffers = new BufferBudget(20 * MiB);
    const server = await endpoint('worker', 'w1', { buffers });
    let highestBytes = 0;
    listen(server, (watched) => {
      watched.react = (own, data, fin) => {
        // An `x` requests 4 MiB. Everything else is echoed.
        own.stream?.out.append(data.toString() === 'x' ? Buffer.alloc(4 * MiB) : data);
        if (fin) own.stream?.end();
        else own.stream?.flush();
        highestBytes = Math.max(highestBytes, buffers.usedBytes);
      };
    });
    const honest = await connect(await endpoint('client', 'honest'), server).open();
    const transport = { connectionWindowBytes: 65_536, streamWindowBytes: 65_536 };
    const attacker = await endpoint('client', 'attacker', { transport });
    const attacks: Watched[] = [];
    for (let i = 0; i < 10; i += 1) {
      const watched = connect(attacker, server);
      const greedy = openStream(await watched.open());
      greedy.stream?.pause();
      write(greedy, 'x');
      attacks.push(watched);
    }
    await until('connections to be closed', () => attacks.filter(({ closed }) => closed !== undefined).length >= 5);
    for (const { closed } of attacks)
      if (closed !== undefined) expect(closed.code).to.equal(CLOSE_CODES.EXCESSIVE_LOAD);
    expect(highestBytes).to.be.within(10 * MiB, 20 * MiB);
    expect(await echo(honest, 'still serving')).to.equal('still serving');
    await attacker.close();
    await until('all memory to be free', () => buffers.usedBytes === 0);
  });

  it('also counts open streams, so that empty ones cannot exhaust memory', async () => {
    const buffers = new BufferBudget(4 * MiB);
    const server = await endpoint('worker', 'w1', { buffers });
    listen(server);
    const attacker = await endpoint('client', 'attacker');
    const attacks = Array.from({ length: 8 }, () => connect(attacker, server));
    for (const watched of attacks) {
      const connection = await watched.open();
      for (let i = 0; i < 300; i += 1) write(openStream(connection), 'x');
    }
    await until('connections to be closed', () => attacks.some(({ closed }) => closed !== undefined));
    expect(attacks.find(({ closed }) => closed !== undefined)?.closed?.code).to.equal(CLOSE_CODES.EXCESSIVE_LOAD);
    await attacker.close();
    await until('all memory to be free', () => buffers.usedBytes === 0);
  });
});
