/** Bridges inside a machine, recognised by fake files as in /sys/class/net. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { isInterface, isInternalBridge, stableAddress } from '../../../../workers/network/interfaces.ts'
import { folderOf } from '../../../support/local.ts'

test('recognises bridges whose ports all stay inside this machine', (t) => {
  const folder = folderOf(t)
  for (const path of [
    ...['eth0/device', 'eth0.5/lower_eth0', 'veth1', 'vnet0', 'vxlan7/lower_eth0', 'wlan0/device'],
    // Bridges to containers, to virtual machines, and without ports.
    ...['docker0/bridge', 'docker0/brif/veth1', 'virbr0/bridge', 'virbr0/brif/vnet0', 'br-1/bridge'],
    // Bridges with a network card, a VLAN, and a tunnel to other machines.
    ...['br0/bridge', 'br0/brif/eth0', 'br0/brif/vnet0', 'br5/bridge', 'br5/brif/eth0.5'],
    ...['br7/bridge', 'br7/brif/vxlan7', 'cni0'],
  ])
    mkdirSync(join(folder, path), { recursive: true })
  const internal = ['docker0', 'virbr0', 'br-1', 'br0', 'br5', 'br7', 'eth0', 'wlan0', 'cni0'].filter(
    (name) => isInternalBridge(name, folder),
  )
  assert.deepEqual(internal, ['docker0', 'virbr0', 'br-1'])
  assert.deepEqual(
    ['eth0', 'eth9', '../..', '', '.'].map((name) => isInterface(name, folder)),
    [true, false, false, false, false],
  )
})

test('recognises bridges by their usual names on other systems', () => {
  const nowhere = join(tmpdir(), 'no-such-folder')
  const names = ['docker0', 'br-0123456789ab', 'virbr0', 'cni0', 'vEthernet (WSL)', 'br0', 'en0', 'Ethernet']
  assert.deepEqual(
    names.filter((name) => isInternalBridge(name, nowhere)),
    names.slice(0, 5),
  )
})

test('finds the lasting address beside a temporary one', (t) => {
  const folder = folderOf(t)
  const file = join(folder, 'if_inet6')
  const line = (start: string, end: string, flags: string, name = 'eth0') =>
    `${start.padEnd(32 - end.length, '0')}${end} 02 40 00 ${flags} ${name.padStart(8)}\n`
  const lines = [
    line('fd00007700000000', 'a1', '01'),
    // Deprecated, of another interface, and the right one.
    line('fd00007700000000', '7', '20'),
    line('fd00007700000000', '8', '80', 'eth1'),
    line('fd00007700000000', '9', '80'),
    line('fd00007800000000', 'a2', '01'),
  ]
  writeFileSync(file, lines.join(''))
  const found = ['fd00:77::a1', 'fd00:77::7', 'fd00:78::a2', 'fd00::1', '10.0.0.1'].map((ip) =>
    stableAddress(ip, file),
  )
  assert.deepEqual(found, ['fd00:77::9', 'fd00:77::7', 'fd00:78::a2', 'fd00::1', '10.0.0.1'])
  assert.equal(stableAddress('fd00:77::a1', join(folder, 'missing')), 'fd00:77::a1')
})
