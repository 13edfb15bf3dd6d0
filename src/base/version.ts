/** The version in `package.json`, with which a test compares it. Reading that file would fail in a bundled application. */
export const PACKAGE_VERSION = '0.3.0';
