/**
 * Real sockets reuse or free their buffers. The simulator overwrites them instead, so that code which keeps
 * a part without a copy fails in every simulation.
 */

const OVERWRITTEN = 0xdd
const MIN_FREED_BYTES = 2_048

export function overwrite(bytes: Uint8Array): void {
  bytes.fill(OVERWRITTEN)
}

/** Like the real `free()`, it leaves alone the small buffers and the views, which others may share. */
export function overwriteFreed(buffers: readonly Uint8Array[]): void {
  for (const bytes of buffers)
    if (bytes.length >= MIN_FREED_BYTES && bytes.length === bytes.buffer.byteLength) overwrite(bytes)
}

/** As from a socket, `read` gets a Buffer, whose `slice()` is no copy. */
export function lend(bytes: Uint8Array, read: (lent: Buffer) => void): void {
  read(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
  overwrite(bytes)
}
