/** The part of `LIMITS` that browsers need, so that they do not load the whole table. `limits.ts` describes each. */
export const BROWSER_LIMITS = {
  methodNameBytesMax: 255,
  batchCallsMax: 1_024,
  messageDepthMax: 64,
  messageNumberKeysMax: 2_048,
} as const;
