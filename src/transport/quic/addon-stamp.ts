/**
 * What the loader knows about the addon without reading a file, so that it also holds in a bundled application.
 * `scripts/stamp-addon.mjs` generates the compiled form of this module.
 */
export const ADDON_STAMP: AddonStamp = { digest: 'unbuilt', packagedPlatforms: [] };

export interface AddonStamp {
  /** Identifies the source of the crate. Binaries are stored in a folder with this name. */
  readonly digest: string;
  /** The platforms whose binaries are part of the package. */
  readonly packagedPlatforms: readonly string[];
}
