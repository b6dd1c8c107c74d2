import { fileURLToPath } from 'node:url'

/**
 * The library as users install it. Its single file starts faster than the compiled modules.
 * `npm run bench` builds it first. `FOLKMOOT_LIBRARY` is the URL of another version.
 */
export const LIBRARY = new URL(process.env.FOLKMOOT_LIBRARY ?? '../../../../lib/index.js', import.meta.url)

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

interface Modules {
  index: typeof import('folkmoot')
  client: typeof import('folkmoot/client')
  msgpack: typeof import('folkmoot/msgpack')
  objects: typeof import('folkmoot/objects')
  opentelemetry: typeof import('folkmoot/opentelemetry')
  postgres: typeof import('folkmoot/postgres')
  presence: typeof import('folkmoot/presence')
  'socket.io': typeof import('folkmoot/socket.io')
  'metrics/prometheus': typeof import('folkmoot/metrics/prometheus')
}

/** An entry point of the same build. */
export function packed<Name extends keyof Modules>(name: Name): Promise<Modules[Name]> {
  return import(new URL(`${name}.js`, LIBRARY).href)
}

/** The command `folkmoot` of a build. */
export function packedCommand(library = LIBRARY): string[] {
  return [process.execPath, fileURLToPath(new URL('folkmoot.js', library))]
}
