#!/usr/bin/env node
// Scripts and health checks run `--version`, so it loads neither the commands nor the library.
if (process.argv.length === 3 && process.argv[2] === '--version') {
  const { VERSION } = await import('../node/version.js');
  console.log(VERSION);
} else {
  const { useCompileCache } = await import('./compile-cache.js');
  useCompileCache(process.argv[2]);
  const { runProcess } = await import('./run.js');
  await runProcess();
}
