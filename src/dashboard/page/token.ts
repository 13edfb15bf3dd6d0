/** The endpoint's token, which the user has typed in. It stays in this tab. */
export const session = {
  get token(): string | undefined {
    return tokenOf(sessionStorage.getItem('token') ?? '');
  },
  set token(value: string) {
    sessionStorage.setItem('token', value);
  },
};

/**
 * Removes the whitespace and invisible characters that are copied along with a token. Returns `undefined` if the rest cannot be
 * a token, because no header can carry it.
 */
export function tokenOf(typed: string): string | undefined {
  const token = typed.replace(/\p{Cf}/gu, '').trim();
  return /^[\x20-\x7e\xa0-\xff]{1,4096}$/.test(token) ? token : undefined;
}

export const NOT_A_TOKEN = 'a token has only Latin letters, digits and symbols; check the keyboard layout';
