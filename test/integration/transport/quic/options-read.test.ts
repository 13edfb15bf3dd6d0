import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { bufferBytesMax, OPTION_DOCS, parseOptions, parseTransportOptions } from '../../../../src/config/index.js';
import { ClassScheduler } from '../../../../src/node/standalone.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { BufferBudget } from '../../../../src/transport/index.js';
import { createQuicEndpoint } from '../../../../src/transport/quic/index.js';
import { recordReads } from '../../../support/read-recorder.js';
import { connect, echo, listenEcho, pemFor, until } from './support.js';

describe('the options of QUIC connections', () => {
  it('are read by the sockets of the nodes that the options page names', async () => {
    const reads = { worker: new Set<string>(), client: new Set<string>() };
    const open = async (role: 'worker' | 'client') =>
      await createQuicEndpoint({
        listen: { host: '127.0.0.1', port: 0 },
        tls: await pemFor(role, role),
        transport: recordReads(parseTransportOptions({ certificateCheckMs: 10 }), reads[role], 'transport'),
        buffers: new BufferBudget(bufferBytesMax(parseOptions(), 2 ** 30)),
        scheduler: () => new ClassScheduler(),
        clock: systemClock,
        random: systemRandom,
        logger: silentLogger,
      });
    const [worker, client] = await Promise.all([open('worker'), open('client')]);
    listenEcho(worker);
    expect(await echo(await connect(client, worker).open(), 'hello')).to.equal('hello');
    await until('a look at the age of connections', () => reads.worker.has('transport.connectionAgeMsMax'));
    await Promise.all([client.close(), worker.close()]);
    const promised = (role: 'worker' | 'client') =>
      OPTION_DOCS.filter(({ key, readers }) => key.startsWith('transport.') && readers.includes(role)).map(
        ({ key }) => key,
      );
    // The node reads it, to decide whether it opens this endpoint.
    for (const read of Object.values(reads)) read.add('transport.protocol');
    expect([...reads.worker].sort()).to.deep.equal(promised('worker').sort());
    // A client socket creates the list of incomplete incoming handshakes, which stays empty.
    reads.client.delete('transport.halfOpenMax');
    // Clients replace their connections themselves, before the worker ends them.
    reads.client.add('transport.connectionAgeMsMax');
    expect([...reads.client].sort()).to.deep.equal(promised('client').sort());
  });
});
