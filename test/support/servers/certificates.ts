/** Self-signed certificates for 127.0.0.1, which serve as authority, server and client. They need no openssl. */
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto'

const TAG = {
  integer: 2,
  bits: 3,
  octets: 4,
  id: 6,
  text: 12,
  time: 24,
  sequence: 48,
  set: 49,
  ip: 135,
  version: 160,
  extensions: 163,
}
const ID = {
  commonName: '550403',
  organization: '55040a',
  alternativeName: '551d11',
  ecdsaWithSha256: '2a8648ce3d040302',
}

/** A value in DER. */
function der(tag: keyof typeof TAG, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const size = length < 128 ? [length] : length < 256 ? [129, length] : [130, length >> 8, length & 255]
  return Buffer.concat([Buffer.of(TAG[tag], ...size), content])
}

/** An identifier with its values. */
function field(id: keyof typeof ID, ...values: Buffer[]): Buffer {
  return der('sequence', der('id', Buffer.from(ID[id], 'hex')), ...values)
}

/** The structure is that of RFC 5280. */
export function createCertificate(commonName: string): { cert: string; key: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const name = der(
    'sequence',
    der('set', field('organization', der('text', Buffer.from(randomBytes(8).toString('hex'))))),
    der('set', field('commonName', der('text', Buffer.from(commonName)))),
  )
  const validity = ['20200101000000Z', '21200101000000Z'].map((time) => der('time', Buffer.from(time)))
  const addresses = der('octets', der('sequence', der('ip', Buffer.of(127, 0, 0, 1))))
  const signed = der(
    'sequence',
    der('version', der('integer', Buffer.of(2))),
    der('integer', Buffer.of(1)),
    field('ecdsaWithSha256'),
    name,
    der('sequence', ...validity),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    der('extensions', der('sequence', field('alternativeName', addresses))),
  )
  const signature = der('bits', Buffer.of(0), sign('sha256', signed, privateKey))
  return {
    cert: new X509Certificate(der('sequence', signed, field('ecdsaWithSha256'), signature)).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}
