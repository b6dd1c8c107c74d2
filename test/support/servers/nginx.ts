/** A real nginx on loopback, as a reverse proxy with its default settings. */
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { eventually } from '../eventually.ts'
import { folderOf } from '../local.ts'
import { freePort, freshIp } from '../networks/addresses.ts'
import { kill, killAtExit } from '../processes/child-process.ts'
import { withoutProgram } from '../tools.ts'
import { createCertificate } from './certificates.ts'

/** Debian's path, which only root has in `PATH`. */
const NGINX = '/usr/sbin/nginx'

export const withoutNginx: string | false = withoutProgram(NGINX)

export const FORWARD_HOST = 'proxy_set_header Host $http_host;'

/**
 * Resolves with the URL under which nginx serves `upstream`, or several URLs in turn. For HTTPS, its
 * certificate is self-signed.
 */
export async function startNginx(
  t: TestContext,
  upstream: string | readonly string[],
  directives = '',
  scheme: 'http' | 'https' = 'http',
): Promise<string> {
  const folder = folderOf(t)
  const tlsAddress = scheme === 'https' ? await prepareTls(folder) : undefined
  const tls = `listen ${tlsAddress} ssl; ssl_certificate ${folder}/tls.pem; ssl_certificate_key ${folder}/tls.pem;`
  const isPool = typeof upstream !== 'string'
  const pool = isPool
    ? `upstream pool { ${upstream.map((url) => `server ${new URL(url).host};`).join(' ')} }`
    : ''
  const url = await startNginxWith(
    t,
    (address) => `${pool}
      server {
        listen ${address}; ${tlsAddress === undefined ? '' : tls}
        location / { proxy_pass ${isPool ? 'http://pool' : upstream}; ${directives} }
      }`,
  )
  return tlsAddress === undefined ? url : `https://${tlsAddress}`
}

/** `blocksFor` returns the content of the block `http`, with a server that listens at the address. */
export async function startNginxWith(
  t: TestContext,
  blocksFor: (address: string) => string,
): Promise<string> {
  const [folder, ip] = [folderOf(t), freshIp()]
  const address = `${ip}:${await freePort(ip)}`
  const buffers = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid pid; events {}
    http {
      access_log off; ${buffers.map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
      ${blocksFor(address).replace('location / ', 'location = /started { return 204; } location / ')}
    }`,
  )
  const child = spawn(NGINX, ['-p', folder, '-e', 'stderr', '-c', 'nginx.conf'])
  killAtExit(child)
  t.after(() => kill(child))
  let output = ''
  child.stderr.on('data', (text) => (output += text))
  await eventually(
    () => `nginx listens: ${output}`,
    () => fetch(`http://${address}/started`).catch(() => undefined),
  )
  return `http://${address}`
}

/** Writes the certificate with its key, and returns a free address. */
async function prepareTls(folder: string): Promise<string> {
  const { cert, key } = createCertificate('nginx')
  writeFileSync(join(folder, 'tls.pem'), cert + key)
  const ip = freshIp()
  return `${ip}:${await freePort(ip)}`
}
