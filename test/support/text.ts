/** Conversions between strings and UTF-8. */

export const utf8 = (text: string) => new TextEncoder().encode(text)

export const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
