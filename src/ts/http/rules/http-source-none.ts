/** No source, for `tidecache/http/slim`: its users load the module by `init`. */
export const httpSource = {};
