import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { RpcError } from '../base/index.js';

/**
 * Whether a path is one of the page's static files. They reveal nothing about the cluster, so anyone who can reach the
 * endpoint may read them.
 */
export function isAsset(path: string): boolean {
  return Object.hasOwn(FILES, path);
}

/** @throws RpcError `CLOSED` when the files are missing, for example after bundling */
export function sendAsset({ method }: IncomingMessage, response: ServerResponse, path: string): void {
  const { type, body } = assetAt(path);
  response.writeHead(200, { ...PAGE_HEADERS, 'content-type': type, 'cache-control': 'no-cache' });
  response.end(method === 'HEAD' ? undefined : body);
}

interface Asset {
  readonly type: string;
  readonly body: Buffer;
}

/** Returns a static file, cached after the first read. */
function assetAt(path: string): Asset {
  const { file, type } = FILES[path] ?? { file: '', type: '' };
  let asset = loaded.get(path);
  if (asset === undefined) {
    try {
      asset = { type, body: readFileSync(new URL(`./page/${file}`, import.meta.url)) };
    } catch {
      const message = 'the files of the dashboard are not next to the code: keep flotilla-rpc external when you bundle';
      throw RpcError.of('CLOSED', message);
    }
    loaded.set(path, asset);
  }
  return asset;
}

/** The browser may load and run only these files. */
const PAGE_HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
};

const FILES: Readonly<Record<string, { readonly file: string; readonly type: string }>> = {
  '/': { file: 'index.html', type: 'text/html; charset=utf-8' },
  '/dashboard/page.js': { file: 'page.js', type: 'text/javascript; charset=utf-8' },
  '/dashboard/page.css': { file: 'page.css', type: 'text/css; charset=utf-8' },
  '/dashboard/icon.svg': { file: 'icon.svg', type: 'image/svg+xml' },
};
const loaded = new Map<string, Asset>();
