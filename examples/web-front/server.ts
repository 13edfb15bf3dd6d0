import { createServer, type Server } from 'node:http';
import { SERVER_OPTIONS, toNodeListener } from 'flotilla-rpc/http';
import { WebSocketServer } from 'ws';
import { GET, POST } from './routes.js';
import { serveSession } from './session.js';

/** Stands in for a web framework. It authenticates nobody. */
export function createFront(): Server {
  const server = createServer(SERVER_OPTIONS, toNodeListener(route));
  new WebSocketServer({ server, maxPayload: 65_536 }).on('connection', (socket) => {
    serveSession(socket).catch((error) => {
      if (error.code !== 'CANCELLED') console.error(`a session has failed: ${error}`);
    });
  });
  return server;
}

async function route(request: Request): Promise<Response> {
  try {
    return await (request.method === 'POST' ? POST(request) : GET(request));
  } catch (error) {
    if (!request.signal.aborted) console.error(error);
    return new Response(null, { status: 500 });
  }
}
