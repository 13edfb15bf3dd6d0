// ANCHOR: api
import { randomUUID } from 'node:crypto';
import type { AddressInfo } from 'node:net';
import { Photos } from '@photos/contracts';
import express from 'express';
import { ClusterClient, ensureNodeCertificate, isDeclaredError, RpcError } from 'flotilla-rpc';

const client = await ClusterClient.connect({
  directors: process.env.DIRECTORS ?? '127.0.0.1:7401',
  tls: await ensureNodeCertificate({ dir: 'certs', role: 'client', id: 'client' }),
});
const photos = client.service(Photos);
const app = express();

app.post('/albums/:album/photos', async (req, res) => {
  const requestId = randomUUID();
  const upload = { request: { album: req.params.album }, messages: req };
  try {
    res.status(201).json(await photos.add(upload, { headers: { 'x-request-id': requestId }, timeoutMs: 120_000 }));
  } catch (caught) {
    const error = RpcError.from(caught);
    if (isDeclaredError(Photos.methods.add, error) && error.code === 'NOT_FOUND') {
      res.status(404).json({ error: `choose one of these albums: ${error.details.albums.join(', ')}` });
    } else if (error.reason === 'MESSAGE_TOO_LARGE') {
      res.status(413).json({ error: 'the photo is too large' });
    } else {
      const { reason, message, failureId, failedNode } = error;
      console.error(JSON.stringify({ requestId, reason, message, failureId, failedNode }));
      const status = error.code === 'UNAVAILABLE' || error.code === 'RESOURCE_EXHAUSTED' ? 503 : 500;
      res.status(status).json({ error: 'the photo could not be added', requestId, failureId });
    }
  }
});

const server = app.listen(Number(process.env.PORT ?? 3000), '127.0.0.1', (error) => {
  if (error !== undefined) throw error;
  console.log(`listening on http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});
// ANCHOR_END: api
