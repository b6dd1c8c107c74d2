/**
 * Programs in their own network namespace, where only they use the loopback, and the counters of
 * the kernel count only them. This needs root and `ip`. Without them a program runs on the shared
 * loopback, and gets that as its first argument.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { killAtExit } from './child-process.ts'
import { hasNamespaces, inNamespace, NetworkNamespace } from './namespaces.ts'

export { hasNamespaces }

/**
 * Runs a module until it ends, and returns its output. Its first argument is `own` or `shared`,
 * which says what loopback it has.
 */
export async function runInOwnNetwork(module: string, args: readonly string[]): Promise<string> {
  if (!hasNamespaces()) return outputOf([process.execPath, module, 'shared', ...args])
  const ends: (() => unknown)[] = []
  const { namespace } = new NetworkNamespace({ after: (end) => ends.push(end) })
  try {
    return await outputOf([...inNamespace(namespace), process.execPath, module, 'own', ...args])
  } finally {
    for (const end of ends) end()
  }
}

async function outputOf([program, ...args]: readonly string[]): Promise<string> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  killAtExit(child)
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const [exit] = await once(child, 'close')
  if (exit !== 0) throw new Error(`${args.join(' ')} failed: ${output}`)
  return output
}

/** The traffic of a namespace so far. */
export interface Traffic {
  /** The number of UDP packets sent. */
  datagrams: number
  /** The bytes over loopback, including headers and streams. */
  bytes: number
}

/** The traffic in the namespace of this process, by the counters of the kernel. */
export function trafficSoFar(): Traffic {
  const snmp = readFileSync('/proc/self/net/snmp', 'utf8').split('\n')
  const [names, values] = snmp.filter((line) => line.startsWith('Udp:')).map((line) => line.split(' '))
  const dev = readFileSync('/proc/self/net/dev', 'utf8').split('\n')
  const loopback = dev.find((line) => line.trim().startsWith('lo:')) ?? ''
  const [, received = '0'] = loopback.trim().split(/\s+/)
  return { datagrams: Number(values[names.indexOf('OutDatagrams')]), bytes: Number(received) }
}
