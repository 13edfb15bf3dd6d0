/** Settles like `work`, or rejects after `limitMs` with an error that names what was `awaited`. */
export function within<Result>(limitMs: number, awaited: string, work: Promise<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => reject(new Error(`timed out after ${limitMs / 1_000} s waiting for ${awaited}`)),
      limitMs,
    );
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
