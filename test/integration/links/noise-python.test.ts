/** The encryption of links against an independent implementation of Noise: python3-dissononce in Debian. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { createInterface } from 'node:readline'
import { type TestContext, test } from 'node:test'
import { Handshake } from '../../../src/links/connection/noise.ts'
import { kill } from '../../support/processes/child-process.ts'

/** Does the handshake, and then sends back the reversed plaintext of each record. Lines are in hex. */
const PROGRAM = `
import sys
from dissononce.extras.meta.protocol.factory import NoiseProtocolFactory

role, psk, prologue = sys.argv[1], bytes.fromhex(sys.argv[2]), bytes.fromhex(sys.argv[3])
protocol = NoiseProtocolFactory().get_noise_protocol('Noise_NNpsk0_25519_AESGCM_SHA256')
state = protocol.create_handshakestate()
state.initialize(protocol.pattern, role == 'initiator', prologue, psks=(psk,))

def write():
    message = bytearray()
    ciphers = state.write_message(b'', message)
    print(message.hex(), flush=True)
    return ciphers

def read():
    return state.read_message(bytes.fromhex(input()), bytearray())

if role == 'initiator':
    write()
    sending, receiving = read()
else:
    read()
    receiving, sending = write()
for line in sys.stdin:
    plain = receiving.decrypt_with_ad(b'', bytes.fromhex(line))
    print(sending.encrypt_with_ad(b'', plain[::-1]).hex(), flush=True)
`
const PROLOGUE = Buffer.from('two names')

function startPython(t: TestContext, role: string, psk: Buffer, prologue: Buffer) {
  const child = spawn('/usr/bin/python3', [
    '-c',
    PROGRAM,
    role,
    psk.toString('hex'),
    prologue.toString('hex'),
  ])
  t.after(() => kill(child))
  let errors = ''
  child.stderr.on('data', (text) => {
    errors += text
  })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    write: (...pieces: Uint8Array[]) => void child.stdin.write(`${Buffer.concat(pieces).toString('hex')}\n`),
    async read(): Promise<Buffer> {
      const { value, done } = await lines.next()
      assert.ok(!done, `Python has exited: ${errors}`)
      return Buffer.from(value, 'hex')
    },
  }
}

for (const role of ['initiator', 'responder'] as const) {
  test(`completes the handshake and exchanges records as the ${role}`, async (t) => {
    const psk = randomBytes(32)
    const python = startPython(t, role === 'initiator' ? 'responder' : 'initiator', psk, PROLOGUE)
    const handshake = new Handshake(role, psk, PROLOGUE, randomBytes(32))
    if (role === 'initiator') python.write(handshake.write())
    handshake.read(await python.read())
    if (role === 'responder') python.write(handshake.write())
    const { sending, receiving } = handshake.split()
    // More than 256 records, so that the nonce has two bytes.
    for (const length of [0, 65_519, ...Array.from({ length: 300 }, (_, i) => i)]) {
      const plain = randomBytes(length)
      python.write(...sending.seal(plain))
      assert.deepEqual(Buffer.from(receiving.open(await python.read())), plain.reverse())
    }
  })
}

test('rejects an initiator with another key or another prologue', async (t) => {
  const psk = randomBytes(32)
  for (const [theirPsk, theirPrologue] of [
    [randomBytes(32), PROLOGUE],
    [psk, Buffer.from('other names')],
  ]) {
    const message = await startPython(t, 'initiator', theirPsk, theirPrologue).read()
    assert.throws(() => new Handshake('responder', psk, PROLOGUE, randomBytes(32)).read(message), Error)
  }
})
