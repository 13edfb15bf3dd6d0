import { existsSync } from 'node:fs';
import { Session } from 'node:inspector';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

/** The files of all modules that this process has loaded, whichever loader has resolved them. */
export function loadedFiles(): string[] {
  const files = new Set(Object.keys(createRequire(import.meta.url).cache));
  // Node.js has no list of ES modules, but V8 reports all scripts to a new debugger.
  const session = new Session();
  session.connect();
  session.on('Debugger.scriptParsed', ({ params: { url } }) => {
    if (url.startsWith('file:///') && existsSync(new URL(url))) files.add(fileURLToPath(url));
  });
  session.post('Debugger.enable');
  session.disconnect();
  return [...files];
}

/** The files that an error message names as `FILE:LINE` or in quotes. A broken or missing module is never loaded. */
export function filesNamedIn(message: string): string[] {
  return message.match(/(?<=^|[\s'"])(?:\/|\w:\\)[^:'"\n]+(?=:\d|['"])/g) ?? [];
}
