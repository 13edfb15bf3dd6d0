import { expect } from 'chai';
import { Reader } from '../examples/reader.js';

describe('flotilla director without flags or certificates', () => {
  const reader = new Reader();
  const enter = (text: string) => reader.follow({ language: 'sh', text });
  after(() => reader.close());

  it('prints a command that starts a director', async () => {
    await enter('npm install flotilla-rpc');
    const { code, stderr } = await reader.start(`npx flotilla director --certs "Ann's certs"`).ended;
    expect(code).to.equal(2);
    const [, commands = ''] = /^flotilla: missing --id, --listen and a certificate .* run: (.*)\n$/.exec(stderr) ?? [];
    expect(commands, stderr).to.not.equal('');
    for (const command of commands.split(' && ')) await enter(command);
    await enter('# flotilla: ready role=director id=d1 ...');
  });
});
