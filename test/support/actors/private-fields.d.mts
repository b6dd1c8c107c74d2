/** Returns the TypeScript source `code` of the file `path`, in which each class has `privateFieldsOf()`. */
export function exposePrivateFields(path: string, code: string): string
