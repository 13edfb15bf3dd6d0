import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../support/certs.js';

/** Shell scripts in place of Rust and the build tools. The "binary" that they produce is the text `fake INTERFACE`. */
export class FakeToolchain {
  readonly folder = temporaryDirectory();
  /** With these variables, a command finds only the fake programs, and Node.js loads the fake binaries. */
  readonly env = {
    PATH: this.folder,
    LIBCLANG_PATH: this.folder,
    NODE_OPTIONS: `--require ${join(this.folder, 'dlopen.cjs')}`,
    CARGO_TARGET_DIR: join(this.folder, 'target'),
    CMAKE: '',
    CXX: '',
    RUSTFLAGS: '',
  };

  constructor(host: string) {
    this.program(
      'rustc',
      `if [ "$1" = -vV ]; then printf 'rustc 1.100.0\\nhost: ${host}\\n'; else echo "${this.folder}"; fi`,
    );
    this.program('cmake', 'echo cmake version 3.25.1');
    for (const name of ['c++', 'make', 'git', 'apt-get']) this.program(name, '');
    this.write('libclang-14.so.1', '');
    this.write('dlopen.cjs', DLOPEN);
    this.write('calls', '');
    const packages = ['quiche', 'macro'].map((name) => {
      mkdirSync(join(this.folder, name));
      this.write(`${name}/LICENSE`, `The licence of ${name}`);
      const manifest_path = join(this.folder, name, 'Cargo.toml');
      return { name, version: '1.0.0', license: 'MIT', repository: null, source: 'registry', manifest_path };
    });
    this.write('metadata.json', JSON.stringify({ packages }));
    this.compileWith('');
  }

  /** The arguments and RUSTFLAGS of each compilation so far. */
  get compilations(): string[] {
    return readFileSync(join(this.folder, 'calls'), 'utf8').split('\n').slice(0, -1);
  }

  /** Makes Cargo run a script while it compiles. */
  compileWith(script: string): void {
    this.program(
      'cargo',
      `PATH=/usr/bin:/bin
      case $1 in
        metadata) cat "${this.folder}/metadata.json" ;;
        tree) echo 'quiche v1.0.0'; case $* in *no-proc-macro*) ;; *) echo 'macro v1.0.0 (proc-macro)' ;; esac ;;
        rustc)
          echo "$* $RUSTFLAGS" >>"${this.folder}/calls"
          echo '{"reason":"compiler-artifact","package_id":"macro","target":{"kind":["proc-macro"]}}'
          ${script}
          for last; do :; done
          echo "fake $(sed -n 's/.*INTERFACE: u32 = \\(.*\\);/\\1/p' src/lib.rs)" >"\${last#--emit=link=}" ;;
      esac`,
    );
  }

  program(name: string, script: string): void {
    writeFileSync(join(this.folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  private write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }
}

const DLOPEN = `
  const { dlopen } = process;
  process.dlopen = (...args) => {
    if (!/flotilla-[\\w-]+\\.node$/.test(args[1])) return dlopen.apply(process, args);
    const [word, version] = require('node:fs').readFileSync(args[1], 'utf8').split(' ');
    if (word !== 'fake') return dlopen.apply(process, args);
    args[0].exports = { INTERFACE: Number(version) };
  };`;
