/** In an encoded value of `folkmoot/objects`, it separates the JSON from its types. No JSON text contains it. */
export const TYPES_MARK = '\x1e'
