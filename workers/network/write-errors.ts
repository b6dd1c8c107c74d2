import type { Socket } from 'node:net'

type WriteCallback = (error?: NodeJS.ErrnoException | null) => void

/** These errors mean that the peer has closed the connection, so reading is certain to end too. */
const PEER_CLOSED_CODES: readonly unknown[] = ['EPIPE', 'ECONNRESET', 'ENOTCONN', 'EOF']

/**
 * Node destroys a socket when a write fails. A thread that writes just after its peer has closed
 * would then lose the peer's last bytes, which still wait in the kernel: the goodbye of a link, a
 * response, or the last events of a share. This function delays the error until they are read.
 */
export function keepReadingAfterWriteErrors(socket: Socket): void {
  const delayed =
    (done: WriteCallback): WriteCallback =>
    (error) => {
      if (!error || !PEER_CLOSED_CODES.includes(error.code) || socket.readableEnded) return done(error)
      socket.prependOnceListener('end', () => done(error))
    }
  const write = socket._write.bind(socket)
  const writev = socket._writev?.bind(socket)
  socket._write = (chunk, encoding, done) => write(chunk, encoding, delayed(done))
  if (writev !== undefined) socket._writev = (chunks, done) => writev(chunks, delayed(done))
}
