// What the comparison of types leaves out. Each entry gives the reason why no program depends on it.

/** Paths such as `index.Worker.start(options).tags`, each with everything below it. */
export const INTERNAL_PATHS = [
  // These constructors take parts that the package does not export. Programs get the instances from a node or a client.
  /^new \w+\.(?:ClusterAdmin|ClusterClient|ContextClient|Director|DirectorClient|GossipNode)\(/,
  /^new \w+\.(?:Metadata\w*|Worker|WorkerRegistry)\(/,
  // Only the server's connections use these, with calls and tokens that programs do not get. `isOptional` served held replies.
  /\.RpcServer\.(?:heldReplies\.(?!sendUnclaimed)|stopper\.stop\()/,
  /\.(?:requestMemory|buffers)\.take\(isOptional\)/,
  // Endpoints in another thread took over the block of a send buffer with these.
  /\.out\.(?:giveAway|recycle)$/,
  // The endpoints of a memory network deliver their packets and handshakes through these.
  /\.createMemoryNetwork\(\)\.(?:send|hello)$/,
];

/** Interfaces that programs get from the library and pass on. They gained required members up to 0.5.0, and gain no more. */
export const LIBRARY_INTERFACES = ['CallContext'];

/** Interfaces that are public although no entry point exports their name. Classes that implement one promise only its members. */
export const UNNAMED_INTERFACES = ['Stream'];
