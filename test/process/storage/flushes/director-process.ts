/**
 * A director that prints each acknowledgement before it sends it, because a trace shows only encrypted packets. Its argument is
 * its options as JSON. It writes a key for each line of its input, and closes at the end of the input.
 */
import { createInterface } from 'node:readline';
import { Director, type DirectorOptions } from '../../../../src/index.js';
import { PeerNetwork } from '../../../../src/raft/network/peer-network.js';

/** What a director must remember from now on. */
export type Acknowledgement =
  | { readonly type: 'voteRequest' | 'voteReply'; readonly term: number; readonly vote: number }
  | { readonly type: 'appendAccept'; readonly term: number; readonly index: number }
  | { readonly type: 'put'; readonly index: number; readonly line: string };

function print(acknowledgement: Acknowledgement): void {
  process.stdout.write(`${JSON.stringify(acknowledgement)}\n`);
}

const { send } = PeerNetwork.prototype;
PeerNetwork.prototype.send = function (to, group, from, message) {
  const { type, term } = message;
  if (type === 'voteRequest') print({ type, term, vote: from });
  if (type === 'voteReply' && message.isGranted) print({ type, term, vote: message.to });
  if (type === 'appendAccept') print({ type, term, index: message.match });
  send.call(this, to, group, from, message);
};

const director = await Director.start(JSON.parse(process.argv[2] ?? '{}') as DirectorOptions);
process.stdout.write('ready\n');
for await (const line of createInterface({ input: process.stdin })) {
  await director.metadata.put(director.id, Buffer.alloc(20_000, line), { timeoutMs: 120_000 });
  print({ type: 'put', index: director.metadataHash().appliedIndex, line });
}
await director.close();
