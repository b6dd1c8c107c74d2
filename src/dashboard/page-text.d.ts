/** The module that `view/build.mjs` creates. */

/** The page with its script and its style. */
export const html: string
/** The content security policy that allows only this script and this style. */
export const policy: string
