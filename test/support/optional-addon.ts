/**
 * The environment for earlier releases and fresh installations, which have no addon. If the test run requires the addon, they
 * only prefer it.
 */
export const OPTIONAL_ADDON: Readonly<Record<string, string>> =
  process.env.FLOTILLA_ENGINE === 'addon' ? { FLOTILLA_ENGINE: 'auto' } : {};
