/** The option that was meant by a name that does not exist. */
import { distance } from './validation.ts'

/** Names that other programs and libraries use, in lower case and without separators. */
const ALIASES: Readonly<Record<string, string>> = {
  name: 'nodeName',
  node: 'nodeName',
  id: 'nodeName',
  nodeid: 'nodeName',
  host: 'bind',
  hostname: 'bind',
  ip: 'bind',
  address: 'bind',
  addr: 'bind',
  listen: 'bind',
  interface: 'bind',
  iface: 'bind',
  port: "bind: '0.0.0.0:PORT'",
  bindport: "bind: '0.0.0.0:PORT'",
  join: 'seeds',
  retryjoin: 'seeds',
  startjoin: 'seeds',
  peers: 'seeds',
  nodes: 'seeds',
  members: 'seeds',
  bootstrap: 'seeds',
  key: 'encryptionKeys',
  keys: 'encryptionKeys',
  secret: 'encryptionKeys',
  secretkey: 'encryptionKeys',
  encrypt: 'encryptionKeys',
  encryption: 'encryptionKeys',
  encryptkey: 'encryptionKeys',
  keyring: 'keyringFile',
  snapshot: 'snapshotPath',
  cluster: 'label',
  clustername: 'label',
  meta: 'tags',
  metadata: 'tags',
  labels: 'tags',
  log: 'logger',
  loglevel: 'logger',
  mdns: 'discover',
}

/** Undefined if no option is near. A wrong suggestion costs more time than none. */
export function optionMeantBy(name: string, known: readonly string[]): string | undefined {
  const wanted = plain(name)
  if (Object.hasOwn(ALIASES, wanted)) return ALIASES[wanted]
  const [nearest] = known
    .map((option) => ({ option, letters: distance(wanted, plain(option)) }))
    .toSorted((a, b) => a.letters - b.letters)
  return nearest !== undefined && nearest.letters <= wanted.length / 3 ? nearest.option : undefined
}

function plain(name: string): string {
  return name.replace(/[-_ ]/g, '').toLowerCase()
}
