/** The marks in the list of a snapshot. */

export const RECORD = Symbol('record')
/** A record without a prototype. */
export const DICTIONARY = Symbol('dictionary')
export const ARRAY = Symbol('array')
export const MAP = Symbol('map')
export const SET = Symbol('set')
export const DATE = Symbol('date')
export const BUFFER = Symbol('buffer')
export const BYTES = Symbol('bytes')
export const END = Symbol('end')
