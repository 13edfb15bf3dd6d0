export { decodePacked } from './decoder.js';
export { encodePacked } from './encoder.js';
export { isPacked, messageSize, packedSizeMax } from './format.js';
