import { expect } from 'chai';
import { matrixaiProblem, thisPlatform } from '../../../../src/transport/quic/matrixai.js';

describe('the error of a platform without @matrixai/quic', () => {
  const cause = new Error('Cannot find module\nRequire stack');
  const problem = (os: string, arch: string, glibc?: string) => matrixaiProblem({ os, arch, glibc }, cause);

  it('names the cause in one line', () => {
    expect(problem('linux', 'arm64', '2.36')).to.include('no build for linux-arm64');
    expect(problem('linux', 'x64')).to.include('musl');
    expect(problem('linux', 'x64', '2.31')).to.include('needs glibc 2.34, and this system has 2.31');
    expect(problem('win32', 'arm64')).to.include('no build for win32-arm64');
    for (const glibc of ['2.34', '2.41', '3.0']) {
      expect(problem('linux', 'x64', glibc)).to.match(
        /^the package @matrixai\/quic-linux-x64 does not load: .*external.*\(Cannot find module\)$/,
      );
    }
    expect(problem('darwin', 'arm64')).to.include('@matrixai/quic-darwin-arm64 does not load');
  });

  it('recognises the platform of this process', () => {
    const { os, arch, glibc } = thisPlatform();
    expect([os, arch]).to.deep.equal([process.platform, process.arch]);
    if (os === 'linux' && glibc !== undefined) expect(glibc).to.match(/^\d+\.\d+/);
  });
});
