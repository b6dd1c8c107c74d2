/** Network partitions between the packs on the loopback of this process's namespace. */
import { run, works } from '../processes/namespaces.ts'
import { hasOwnNetwork } from '../processes/own-network.ts'
import type { Pack } from './pack.ts'

let tables = 0

/** Only root can give each pack its own group ID. */
export function hasFirewall(): boolean {
  return process.getuid?.() === 0 && works('nft', '--version') && hasOwnNetwork()
}

/** Silently drops all packets between two groups. Returns the function that ends this. */
export function cut(one: readonly Pack[], other: readonly Pack[]): () => void {
  // Packs have a group ID only in a namespace of their own.
  if (one.some(({ gid }) => gid === undefined)) throw new Error('a partition needs root, `ip` and `nft`')
  const ips = (packs: readonly Pack[]) => packs.flatMap(({ members }) => members.map(({ ip }) => ip))
  const directions = [
    [one, other],
    [other, one],
  ]
  const input = directions.map(([from, to]) => `ip saddr { ${ips(from)} } ip daddr { ${ips(to)} } drop`)
  // A connection from an unbound socket has the source 127.0.0.1, whichever member dials.
  const output = directions.map(
    ([from, to]) =>
      `meta l4proto tcp meta skgid { ${from.map(({ gid }) => gid)} } ip daddr { ${ips(to)} } drop`,
  )
  const chain = (hook: string, rules: string[]) =>
    `chain ${hook} { type filter hook ${hook} priority 0; ${rules.join('; ')}; }`
  const table = `table ip cut${++tables}`
  run('nft', ['-f', '-'], `${table} {\n${chain('input', input)}\n${chain('output', output)}\n}\n`)
  return () => run('nft', [`delete ${table}`])
}
