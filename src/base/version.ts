/** The version in `package.json`; a test keeps them equal. Reading that file would fail in a bundled application. */
export const PACKAGE_VERSION = '0.8.0';
