/**
 * All users of one msgpackr module share its extension types. npm and pnpm give this package a private copy
 * (`bundleDependencies`). Yarn and a clone share the copy, so we use a build of it that is a separate module, and that
 * neither generates code nor loads an addon.
 */
import type * as Msgpackr from 'msgpackr';
// @ts-expect-error: this build has no type declarations
import separateBuild from 'msgpackr/index-no-eval';

export const { addExtension, Packr, RESET_BUFFER_MODE, REUSE_BUFFER_MODE, Unpackr } = separateBuild as typeof Msgpackr;
