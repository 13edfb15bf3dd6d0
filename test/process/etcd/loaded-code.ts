/**
 * The body of a program that has `Cluster`, `Director` and `initCertificates`. It prints whether code of the etcd gateway is loaded:
 * after all roles have run without it, and after a director has served etcd clients. It looks at the text of the scripts, because
 * bundled files have other names.
 */
export const PRINT_LOADED_ETCD = `
  const { Session } = await import('node:inspector');
  const { readFileSync, mkdtempSync, rmSync } = await import('node:fs');
  const isLoaded = () => {
    const [session, files] = [new Session(), []];
    session.connect();
    session.on('Debugger.scriptParsed', ({ params: { url } }) => files.push(url));
    session.post('Debugger.enable');
    session.disconnect();
    const own = files.filter((url) => /^file:.*\\/(dist\\/src|flotilla-rpc\\/lib)\\//.test(url));
    return own.some((url) => url.includes('/src/etcd/') || /etcdserver(pb|: )/.test(readFileSync(new URL(url), 'utf8')));
  };
  const cluster = await Cluster.local({ workers: 1, services: [] });
  await (await cluster.client()).metadata.put('a', 'b');
  await cluster.close();
  console.log(isLoaded());
  const dir = mkdtempSync('certs-');
  await initCertificates({ dir, directors: 1, workers: 0, clients: 0 });
  const tls = { caFile: dir + '/ca.crt', certFile: dir + '/d1.crt', keyFile: dir + '/d1.key' };
  await (await Director.start({ listen: '127.0.0.1:0', etcd: '127.0.0.1:0', tls })).close();
  rmSync(dir, { recursive: true });
  console.log(isLoaded());
`;
