/** The largest window of a link, which also bounds the buffers of the relay and of the sockets. */

/** What `hello` announces. A window grows to this on paths with a long round trip. */
export const MAX_WINDOW_BYTES = 4 * 2 ** 20
/** A window does not count topics, so with the longest topics and empty payloads it has 4.2 times its size. */
export const MAX_UNREAD_LINK_BYTES = 4.5 * MAX_WINDOW_BYTES
