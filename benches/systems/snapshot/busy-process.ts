/** Entry point of a process that keeps a core busy from the request `spin` until its parent disconnects. */
import { serveRequests } from '../../harness/child.js';

const SLICE_MS = 20;

serveRequests({ spin });

function spin(): void {
  const endMs = performance.now() + SLICE_MS;
  while (performance.now() < endMs);
  setImmediate(spin);
}
