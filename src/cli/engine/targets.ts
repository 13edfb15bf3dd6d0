/** The Rust targets of the addon, each with the platform name under which the loader looks for its binary. */
export const TARGETS: ReadonlyMap<string, string> = new Map([
  ['x86_64-unknown-linux-gnu', 'linux-x64'],
  ['aarch64-unknown-linux-gnu', 'linux-arm64'],
  ['x86_64-unknown-linux-musl', 'linux-x64-musl'],
  ['aarch64-unknown-linux-musl', 'linux-arm64-musl'],
  ['x86_64-apple-darwin', 'darwin-x64'],
  ['aarch64-apple-darwin', 'darwin-arm64'],
  ['x86_64-pc-windows-msvc', 'win32-x64'],
]);

export function platformOf(triple: string): string | undefined {
  // Alpine's own compiler names itself as the vendor.
  return TARGETS.get(triple.replace('-alpine-', '-unknown-'));
}

export function tripleOf(platform: string): string | undefined {
  return [...TARGETS].find(([, each]) => each === platform)?.[0];
}

/** The variables that add the target's compiler flags to those in `env`. They apply to all crates. */
export function rustFlags(triple: string, env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const flag = Object.entries(FLAGS).find(([suffix]) => triple.endsWith(suffix))?.[1];
  if (flag === undefined) return {};
  // Cargo ignores RUSTFLAGS if the encoded form is set.
  const [name, separator] =
    env.CARGO_ENCODED_RUSTFLAGS === undefined ? ['RUSTFLAGS', ' '] : ['CARGO_ENCODED_RUSTFLAGS', '\x1f'];
  return { [name]: env[name] ? `${env[name]}${separator}${flag}` : flag };
}

const FLAGS = {
  // Rust links musl statically by default, which rules out a shared library.
  '-musl': '-Ctarget-feature=-crt-static',
  // Otherwise the addon needs the Visual C++ Redistributable. boring-sys selects the matching runtime for BoringSSL.
  '-msvc': '-Ctarget-feature=+crt-static',
};
