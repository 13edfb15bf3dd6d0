/** Reads a token stream for each line of `--input-file questions.jsonl`, and checks the answer. */
import assert from 'node:assert';
import type { ClusterClient } from 'flotilla-rpc';
import { Shop } from './service.js';

export default async function ask(client: ClusterClient, { input }: { input?: { question: string } }): Promise<void> {
  const request = input ?? { question: 'Which tea is best?' };
  const tokens: string[] = [];
  for await (const token of client.service(Shop).advise(request)) tokens.push(token);
  assert(tokens.join(' ').includes(request.question), 'the answer belongs to another question');
}
