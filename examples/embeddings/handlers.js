import { pipeline } from '@huggingface/transformers';
import { implement } from 'flotilla-rpc';
import { Embeddings } from './service.js';

// ANCHOR: handlers
const model = await pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2', { dtype: 'fp32' });

export const embeddings = implement(Embeddings, {
  async embed(texts) {
    const vectors = await model(texts, { pooling: 'mean', normalize: true });
    return Array.from(vectors, ({ data }) => data); // a Float32Array for each text
  },
});
// ANCHOR_END: handlers
