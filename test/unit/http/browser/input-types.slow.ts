import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import ts from 'typescript';

const PROGRAM = `
  import { type ClusterClient, reopenable } from './index.js';
  import { bidiStream, clientStream, createClient, defineService, unchecked, withRequest } from './entries/browser.js';

  const Files = defineService('files', {
    put: clientStream<Uint8Array, number>(),
    putAs: withRequest(clientStream<Uint8Array, number>(), unchecked<string>()),
    convert: bidiStream<Uint8Array, Uint8Array>(),
  });
  declare const cluster: ClusterClient;
  declare const file: Blob;
  declare const request: Request;
  declare const text: ReadableStream<string>;

  const browser = createClient().service(Files);
  browser.put(file.stream());
  browser.put(request.body ?? []);
  browser.putAs({ request: 'name', messages: file.stream() });
  // @ts-expect-error
  browser.put(text);

  const node = cluster.service(Files);
  node.put(file.stream());
  node.put(request.body ?? []);
  node.putAs({ request: 'name', messages: request.body! });
  node.convert(file.stream());
  node.put(reopenable(() => file.stream()));
  node.put(reopenable(async () => file.stream()));
  // @ts-expect-error
  node.put(text);
`;

describe('a web stream as the input of a call', () => {
  it('compiles with the types of Node.js', () => {
    expect(errorsWith([])).to.deep.equal([]);
  });

  it('compiles with the library dom', () => {
    expect(errorsWith(['lib.dom.d.ts'])).to.deep.equal([]);
  });
});

/** Compiles the program against the declarations of the build. */
function errorsWith(libraries: string[]): string[] {
  const path = fileURLToPath(new URL('../../../../src/program.ts', import.meta.url));
  const lib = ['lib.esnext.d.ts', ...libraries];
  const options = { strict: true, skipLibCheck: true, module: ts.ModuleKind.NodeNext, lib, types: ['node'] };
  const host = ts.createCompilerHost(options);
  host.readFile = (name) => (name.endsWith('/src/program.ts') ? PROGRAM : readFileSync(name, 'utf8'));
  const diagnostics = ts.getPreEmitDiagnostics(ts.createProgram([path], options, host));
  return diagnostics.map((diagnostic) => ts.formatDiagnostic(diagnostic, host));
}
