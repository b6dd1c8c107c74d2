/**
 * A program in a systemd unit whose `RestrictAddressFamilies` lacks `AF_NETLINK`. There the system
 * does not list network interfaces.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { freePort } from '../../../support/networks/addresses.ts'
import { FOLKMOOT_CLI } from '../../../support/processes/serf-agent.ts'
import { IS_CI } from '../../../support/scale.ts'

/** Installs the filter of system calls that systemd would, and then runs its arguments. */
const RESTRICTED = `
import ctypes, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
# For socket(): EAFNOSUPPORT if the family is AF_NETLINK (16). 41 is socket() on x86_64, and 198 on arm64.
number = {'x86_64': 41, 'aarch64': 198}[os.uname().machine]
steps = [(0x20, 0, 0, 0), (0x15, 0, 3, number), (0x20, 0, 0, 16), (0x15, 0, 1, 16), (0x06, 0, 0, 0x50000 | 97), (0x06, 0, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
class Program(ctypes.Structure): _fields_ = [('length', ctypes.c_ushort), ('code', ctypes.c_void_p)]
program = Program(len(steps), ctypes.addressof(code))
if libc.prctl(38, 1, 0, 0, 0) or libc.prctl(22, 2, ctypes.byref(program), 0, 0): sys.exit(77)
os.execvp(sys.argv[1], sys.argv[1:])
`

function runRestricted(...args: string[]): { status: number | null; output: string } {
  const command = ['-c', RESTRICTED, process.execPath, ...args]
  const { status, stdout, stderr } = spawnSync('python3', command, { encoding: 'utf8', timeout: 60_000 })
  return { status, output: stdout + stderr }
}

const isAble = process.platform === 'linux' && runRestricted('-e', '').status === 0
const skip = !isAble && !IS_CI && 'no Python, or no filters of system calls here'

const ADVICE = /RestrictAddressFamilies needs AF_NETLINK/

test('names AF_NETLINK to an agent that is to bind an interface', { skip }, () => {
  const { status, output } = runRestricted(FOLKMOOT_CLI, 'agent', '-node=x', '-iface=lo')
  assert.match(output, ADVICE)
  assert.doesNotMatch(output, /^ +at /m)
  assert.equal(status, 1)
})

test('names AF_NETLINK to an agent that is to find others by multicast DNS', { skip }, async () => {
  const addresses = ['-bind=127.0.0.1:0', `-rpc-addr=127.0.0.1:${await freePort('127.0.0.1')}`]
  const { status, output } = runRestricted(FOLKMOOT_CLI, 'agent', '-discover=shop', ...addresses)
  assert.match(output, ADVICE)
  assert.doesNotMatch(output, /^ +at /m)
  assert.equal(status, 1)
})

test('names AF_NETLINK to a program that binds an interface', { skip }, () => {
  const program = `import { Cluster } from 'folkmoot'
    await Cluster.create({ bind: 'lo:0', trustedNetwork: true }).catch((error) => console.log(error.code, error.message))`
  const { output } = runRestricted('--input-type=module', '-e', program)
  assert.match(output, ADVICE)
  assert.match(output, /^ERR_INVALID_OPTION/)
})
