import { expect } from 'chai';
import { nativeProblem, thisPlatform } from '../../../../src/transport/quic/native.js';

describe('the error of a platform without the QUIC addon', () => {
  const cause = new Error('Cannot find module\nRequire stack');
  const problem = (os: string, arch: string, glibc?: string) => nativeProblem({ os, arch, glibc }, cause);

  it('says in one line what can be done', () => {
    expect(problem('linux', 'arm64', '2.36'))
      .to.include('for linux-arm64')
      .and.include('--platform linux/amd64');
    expect(problem('linux', 'x64')).to.include('musl').and.include('bookworm');
    expect(problem('linux', 'x64', '2.31')).to.include('needs glibc 2.34, and this system has 2.31');
    expect(problem('win32', 'arm64')).to.include('run this on one of linux-x64');
    for (const glibc of ['2.34', '2.41', '3.0']) {
      expect(problem('linux', 'x64', glibc)).to.match(
        /^the package @matrixai\/quic-linux-x64 does not load: .*external.*\(Cannot find module\)$/,
      );
    }
    expect(problem('darwin', 'arm64')).to.include('@matrixai/quic-darwin-arm64 does not load');
  });

  it('knows the platform of this process', () => {
    const { os, arch, glibc } = thisPlatform();
    expect([os, arch]).to.deep.equal([process.platform, process.arch]);
    if (os === 'linux' && glibc !== undefined) expect(glibc).to.match(/^\d+\.\d+/);
  });
});
