/** Routes that take a Fetch `Request` and return a `Response`, as those of Next.js and Hono do. */
import { getClient } from './client.js';
import { Media } from './service.js';

// ANCHOR: upload
export async function POST({ body, headers, signal }: Request): Promise<Response> {
  const size = headers.get('content-length');
  if (size === null) return new Response(null, { status: 411 });
  async function* wholeBody(): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for await (const chunk of body ?? []) {
      bytes += chunk.length;
      yield chunk;
    }
    if (bytes !== Number(size)) throw new Error(`the body has ${bytes} of its ${size} bytes`);
  }
  const media = (await getClient()).service(Media);
  const id = await media.upload(wholeBody(), { signal });
  return Response.json({ id });
}
// ANCHOR_END: upload

// ANCHOR: download
export async function GET({ url, signal }: Request): Promise<Response> {
  const media = (await getClient()).service(Media);
  const id = new URL(url).searchParams.get('id') ?? '';
  const size = await media.size(id, { signal });
  if (size === undefined) return new Response(null, { status: 404 });
  const chunks = media.download(id, { signal })[Symbol.asyncIterator]();
  const body = new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: async () => void (await chunks.return?.()),
  });
  return new Response(body, { headers: { 'content-length': String(size) } });
}
// ANCHOR_END: download
