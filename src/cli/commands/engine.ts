import { accessSync, constants, existsSync, mkdirSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { escapeText } from '../../base/index.js';
import { addonDirectory, addonPath, addonPlatform, loadAddon, whyUntrusted } from '../../transport/quic/index.js';
import { buildAddon } from '../engine/build-addon.js';
import { engineInUse } from '../engine/engine-in-use.js';
import { platformOf, TARGETS, tripleOf } from '../engine/targets.js';
import { CommandFailure, EXIT_OK, type Finish, systemCode } from '../failure.js';
import { addCerts, addJson, type JsonFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { StopRequest } from '../serving/stop-request.js';

interface BuildFlags extends JsonFlags {
  readonly force: boolean;
  readonly target?: string;
  readonly out?: string;
}

export function addEngine(program: Command, finish: Finish): void {
  const command = program
    .command('engine')
    .description('Build the QUIC addon, which is faster than the default engine and runs on more platforms.')
    .command('build')
    .description(
      'Compile the QUIC addon, and print which engine nodes then use. Needs Rust, CMake, a C++ compiler, libclang and git. The addon is stored in FLOTILLA_ADDON_DIR, or else in ~/.cache/flotilla/addons.',
    )
    .option('--force', 'compile even if the addon is up to date', false)
    .option('--target <TRIPLE>', 'Rust target to compile for (default: the platform of this Node.js)', knownTarget)
    .option(
      '--out <DIR>',
      'store the addon in this directory without loading it, for an image or a bundle (default: where nodes look for it)',
    );
  addJson(addCerts(command)).action((flags: BuildFlags) => finish(runBuild(flags)));
}

async function runBuild({ force, target, out, json }: BuildFlags): Promise<number> {
  const platform = platformOf(target ?? '') ?? addonPlatform();
  const triple = target ?? tripleOf(platform);
  if (triple === undefined) {
    const supported = [...TARGETS.values()].join(', ');
    throw new CommandFailure(`the addon supports ${supported}, but not ${platform}`, 'PLATFORM_UNSUPPORTED');
  }
  const isForThisMachine = out === undefined && platform === addonPlatform();
  const destination = addonPath(out === undefined ? addonDirectory() : resolve(out), platform);
  const usable = (): string | undefined =>
    isForThisMachine ? loadAddon().file : [destination].find((file) => existsSync(file));

  const existing = force ? undefined : usable();
  if (existing === undefined) {
    prepareFolder(dirname(destination), isForThisMachine);
    await buildAddon(triple, destination, new StopRequest().signal);
    if (usable() !== destination) throw new CommandFailure(loadAddon().problems.join('; '), 'NATIVE_UNAVAILABLE');
  }
  const file = existing ?? destination;
  const inUse = isForThisMachine ? await engineInUse() : undefined;
  if (json) printJson({ file, platform, built: existing === undefined, engine: inUse?.engine ?? null });
  else {
    print(escapeText(existing === undefined ? `built ${file}` : `${file} is up to date`));
    if (inUse !== undefined) print(escapeText(`nodes that start from now on use ${inUse.description}`));
  }
  return EXIT_OK;
}

/** Fails before the minutes of compilation if the result could not be stored or loaded. */
function prepareFolder(folder: string, isLoadedFromThere: boolean): void {
  const remedy = isLoadedFromThere ? 'fix that, or set FLOTILLA_ADDON_DIR' : 'choose another directory';
  try {
    mkdirSync(folder, { recursive: true, mode: 0o755 });
    accessSync(folder, constants.W_OK);
  } catch (error) {
    throw new CommandFailure(`${folder} cannot be written (${systemCode(error)}); ${remedy}`, 'FILE_UNUSABLE');
  }
  const why = isLoadedFromThere ? whyUntrusted(folder) : undefined;
  if (why !== undefined) throw new CommandFailure(`nodes would not load the addon: ${why}; ${remedy}`, 'FILE_UNUSABLE');
}

function knownTarget(triple: string): string {
  if (platformOf(triple) !== undefined) return triple;
  throw new InvalidArgumentError(`Allowed: ${[...TARGETS.keys()].join(', ')}.`);
}
