// ANCHOR: config
export default {
  serverExternalPackages: ['flotilla-rpc'],
};
// ANCHOR_END: config
