import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { basename, delimiter, join, posix } from 'node:path';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT, readProjectFile } from '../../unit/project/project-root.js';

/** The file system and environment of an image, made by replaying the steps of Dockerfiles in a folder. */
export class Image {
  readonly root = temporaryDirectory();
  private readonly env: NodeJS.ProcessEnv;
  private workdir = '/';

  constructor() {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(?:npm_(?!config_registry)|FLOTILLA_)/.test(name),
    );
    const folders = (process.env.PATH ?? '').split(delimiter).filter((folder) => !folder.startsWith(PROJECT_ROOT));
    this.env = {
      ...Object.fromEntries(inherited),
      PATH: [this.path('/usr/local/bin'), ...folders].join(delimiter),
      npm_config_audit: 'false',
      npm_config_prefer_offline: 'true',
    };
    mkdirSync(this.path('/usr/local/bin'), { recursive: true });
  }

  /**
   * Replays the repository's Dockerfile. The checkout stands in for the stage `build`, which would only build it again.
   * Without `withAddon`, the stage `engine` gives an empty folder.
   */
  static async ofFlotilla({ withAddon }: { readonly withAddon: boolean }): Promise<Image> {
    const stages = readProjectFile('Dockerfile').split(/^(?=FROM )/m);
    const [build, engine, image] = [new Image(), new Image(), new Image()];
    symlinkSync(PROJECT_ROOT, build.path('/src'));
    symlinkSync(process.execPath, build.path('/usr/local/bin/node'));
    const engineStage = stages.find((stage) => / AS engine$/m.test(stage)) ?? '';
    if (withAddon) await engine.replay(engineStage, PROJECT_ROOT, { build });
    else mkdirSync(engine.path(/--out (\S+)/.exec(engineStage)?.[1] ?? ''));
    await image.replay(stages.at(-1) ?? '', PROJECT_ROOT, { build, engine });
    return image;
  }

  /** Applies the instructions of one stage, with the files of the folder `context`. */
  async replay(stage: string, context: string, stages: Readonly<Record<string, Image>> = {}): Promise<void> {
    for (const [, instruction, flags = '', text = ''] of stage.matchAll(/^([A-Z]+) ((?:--\S+ )*)(.*)$/gm)) {
      if (instruction === 'WORKDIR') {
        this.workdir = posix.resolve(this.workdir, text);
        mkdirSync(this.path('.'), { recursive: true });
      } else if (instruction === 'COPY') {
        const from = /--from=(\S+)/.exec(flags)?.[1];
        this.copy(from === undefined ? context : (stages[from]?.root ?? ''), text.split(' '));
      } else if (instruction === 'RUN') {
        // `.ci/tool` installs the system packages.
        if (text.startsWith('apt-get ')) continue;
        // This machine has no user `node`.
        await this.run(text.replaceAll(' -o node -g node', '').replaceAll(/ && chown \S+ \S+/g, ''));
      } else if (instruction === 'ENV') {
        const [name = '', value = ''] = this.rooted(text).split('=');
        this.env[name] = value.replaceAll(/\$(\w+)/g, (_, variable) => this.env[variable] ?? '');
      } else if (!['FROM', 'USER', 'VOLUME', 'EXPOSE', 'ENTRYPOINT', 'CMD'].includes(instruction ?? '')) {
        throw new Error(`the replay does not know ${instruction}`);
      }
    }
  }

  /** Runs a shell command whose absolute paths are those of the image, and resolves to its standard output. */
  async run(command: string): Promise<string> {
    const options = { cwd: this.path('.'), env: this.env };
    return (await promisify(execFile)('sh', ['-c', this.rooted(command)], options)).stdout;
  }

  /** Where a path of the image is on this machine. */
  path(inImage: string): string {
    return join(this.root, posix.resolve(this.workdir, inImage));
  }

  private copy(context: string, words: readonly string[]): void {
    const to = words.at(-1) ?? '';
    for (const source of words.slice(0, -1)) {
      const destination = this.path(to.endsWith('/') ? to + basename(source) : to);
      cpSync(join(context, source), destination, { recursive: true });
    }
  }

  private rooted(text: string): string {
    return text.replaceAll(/(?<=^|[\s=>])\/(?=\w)/g, `${this.root}/`);
  }
}
