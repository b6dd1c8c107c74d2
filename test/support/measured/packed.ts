/**
 * The library as users install it. Its single file starts faster than the compiled modules.
 * `npm run bench` builds it first. `FOLKMOOT_LIBRARY` is the URL of another version.
 */
const LIBRARY = new URL(process.env.FOLKMOOT_LIBRARY ?? '../../../../lib/index.js', import.meta.url)

const library: typeof import('folkmoot') = await import(LIBRARY.href)

export const PackedCluster = library.Cluster
export const packedHandleSignals = library.handleSignals

/**
 * `simulate` of `folkmoot/simulator`. It is loaded only when it is asked for, since most
 * benchmarks do not use it.
 */
export async function packedSimulate(): Promise<typeof import('folkmoot/simulator').simulate> {
  const simulator: typeof import('folkmoot/simulator') = await import(
    new URL('../../../../lib/simulator.js', import.meta.url).href
  )
  return simulator.simulate
}

/** `folkmoot/socket.io`, which loads `socket.io-adapter`. */
export function packedSocketIo(): Promise<typeof import('folkmoot/socket.io')> {
  return import(new URL('socket.io.js', LIBRARY).href)
}

export function packedPresence(): Promise<typeof import('folkmoot/presence')> {
  return import(new URL('presence.js', LIBRARY).href)
}
