import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { expect } from 'chai';
import { parseTrace, type SystemCall } from './strace.js';

/** The content of each file by its path below the root. The paths of directories end with a slash. */
export type Image = ReadonlyMap<string, Buffer>;

export interface Observer {
  /** The process starts to write to its standard output or error. */
  onOutput(text: string): void;
  /** What a power failure may leave has changed. */
  onChange?(): void;
}

/**
 * Replays the system calls of processes, to tell what a power failure would have left of a directory tree at each moment. It
 * believes only the kernel: bytes are durable after a write with `O_DSYNC` or an fsync of their file, and names after an fsync
 * of their directory. An fsync covers what was complete at its start, and counts from its end.
 */
export class TracedDisk {
  private readonly root: string;
  private readonly cwd: string;
  private readonly top: Directory;
  private readonly descriptors = new Map<number, Descriptor>();

  /**
   * @param root its present content counts as durable
   * @param cwd the working directory of the processes
   */
  constructor(root: string, cwd: string) {
    this.root = root;
    this.cwd = cwd;
    this.top = readDirectory(root);
  }

  /**
   * Replays the trace of a process that has exited. Fails if the process renames or links a file that is not durable, and if
   * the trace does not explain the real files.
   */
  replay(traceFile: string, observer: Observer): void {
    const effects = new Map<SystemCall, Effect>();
    this.descriptors.clear();
    for (const { phase, call } of parseTrace(readFileSync(traceFile, 'latin1'))) {
      if (call.result < 0) continue;
      if (phase === 'start') effects.set(call, this.start(call, observer));
      else {
        const effect = effects.get(call);
        effect?.();
        if (effect !== undefined) observer.onChange?.();
      }
    }
    expect(differences(currentImage(this.top), currentImage(readDirectory(this.root))), 'untraced changes').to.eql([]);
  }

  /** What a power failure may leave now: only flushed bytes, and in each directory either the flushed or the current names. */
  images(): Image[] {
    return imagesOf(this.top, '').map((files) => new Map(files));
  }

  /** The paths that a power failure may now lose, change or bring back. */
  unflushed(): string[] {
    const current = currentImage(this.top);
    return [...new Set(this.images().flatMap((image) => differences(image, current)))].sort();
  }

  /** Returns what happens at the end of the call. */
  private start(call: SystemCall, observer: Observer): Effect {
    const fd = Number(call.args[0]);
    if (call.name === 'close') this.descriptors.delete(fd);
    else if (call.name.startsWith('write') && (fd === 1 || fd === 2)) observer.onOutput(call.strings.join(''));
    else if (Number.isNaN(fd)) return this.startOnPath(call);
    const descriptor = this.descriptors.get(fd);
    return descriptor === undefined ? undefined : startOnDescriptor(call, descriptor);
  }

  private startOnPath({ name, args, strings, result }: SystemCall): Effect {
    const [path = '', target = ''] = strings.map((each) => relative(this.root, resolve(this.cwd, each.toString())));
    if (path.startsWith('..')) return undefined;
    if (name === 'openat') return () => this.open(path, args[2] ?? '', result);
    if (name.startsWith('mkdir')) return () => this.bind(path, new Directory(new Map()));
    if (name.startsWith('unlink')) return () => this.bind(path, undefined);
    const node = this.find(path);
    if (node instanceof File && !node.flushed.equals(node.current)) {
      expect.fail(`${path} becomes ${target} before its content is flushed`);
    }
    return () => {
      if (name.startsWith('rename')) this.bind(path, undefined);
      this.bind(target, node);
    };
  }

  private open(path: string, flags: string, fd: number): void {
    const node = this.find(path) ?? new File(Buffer.alloc(0));
    if (flags.includes('O_CREAT')) this.bind(path, node);
    if (flags.includes('O_TRUNC') && node instanceof File) node.current = Buffer.alloc(0);
    this.descriptors.set(fd, { node, isSynchronous: /O_D?SYNC/.test(flags), position: 0 });
  }

  private find(path: string): Node | undefined {
    return path === '' || path === '.' ? this.top : this.parentOf(path).current.get(basename(path));
  }

  private bind(path: string, node: Node | undefined): void {
    const parent = this.parentOf(path);
    const names = new Map(parent.current);
    if (node === undefined) names.delete(basename(path));
    else names.set(basename(path), node);
    parent.current = names;
  }

  private parentOf(path: string): Directory {
    const parent = this.find(dirname(path));
    if (!(parent instanceof Directory)) throw new Error(`the trace does not create the directory of ${path}`);
    return parent;
  }
}

type Effect = (() => void) | undefined;
type Node = File | Directory;

interface Descriptor {
  readonly node: Node;
  readonly isSynchronous: boolean;
  position: number;
}

/** A value in the page cache and on the disk. Changes replace the value, so that an fsync can keep the one that it covers. */
class Cached<T> {
  current: T;
  flushed: T;
  private startedFlushes = 0;
  private newestFlush = 0;

  constructor(value: T) {
    this.current = value;
    this.flushed = value;
  }

  startFlush(): Effect {
    const { current } = this;
    this.startedFlushes += 1;
    const flush = this.startedFlushes;
    return () => {
      // Concurrent flushes may end in any order.
      if (flush < this.newestFlush) return;
      this.newestFlush = flush;
      this.flushed = current;
    };
  }
}

class File extends Cached<Buffer> {}
class Directory extends Cached<ReadonlyMap<string, Node>> {}

function startOnDescriptor({ name, args, strings, result }: SystemCall, descriptor: Descriptor): Effect {
  const { node } = descriptor;
  if (name === 'fsync' || name === 'fdatasync') return node.startFlush();
  if (!(node instanceof File)) return undefined;
  if (name === 'ftruncate') {
    return () => {
      node.current = Buffer.concat([node.current], Number(args[1]));
    };
  }
  const bytes = Buffer.concat(strings, result);
  const position = name === 'pwrite64' ? Number(args[3]) : descriptor.position;
  if (name !== 'pwrite64') descriptor.position += result;
  return () => {
    node.current = overwritten(node.current, bytes, position);
    if (descriptor.isSynchronous) node.flushed = overwritten(node.flushed, bytes, position);
  };
}

function overwritten(content: Buffer, bytes: Buffer, position: number): Buffer {
  const copy = Buffer.concat([content], Math.max(content.length, position + bytes.length));
  bytes.copy(copy, position);
  return copy;
}

function readDirectory(path: string): Directory {
  const names = new Map<string, Node>();
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    const inside = join(path, entry.name);
    names.set(entry.name, entry.isDirectory() ? readDirectory(inside) : new File(readFileSync(inside)));
  }
  return new Directory(names);
}

type Files = (readonly [path: string, content: Buffer])[];

function currentImage(top: Directory): Image {
  const filesOf = (node: Node, path: string): Files => {
    if (node instanceof File) return [[path, node.current]];
    const inside = [...node.current].flatMap(([name, child]) => filesOf(child, join(path, name)));
    return [[`${path}/`, NOTHING], ...inside];
  };
  return new Map(filesOf(top, ''));
}

function imagesOf(node: Node, path: string): Files[] {
  if (node instanceof File) return [[[path, node.flushed]]];
  return [...new Set([node.flushed, node.current])].flatMap((names) => {
    let images: Files[] = [[[`${path}/`, NOTHING]]];
    for (const [name, child] of names) {
      const variants = imagesOf(child, join(path, name));
      images = images.flatMap((files) => variants.map((variant) => [...files, ...variant]));
    }
    return images;
  });
}

function differences(one: Image, other: Image): string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter((path) => {
    const content = other.get(path);
    return content === undefined || one.get(path)?.equals(content) !== true;
  });
}

const NOTHING = Buffer.alloc(0);
