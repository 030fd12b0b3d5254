/** The folder of a local cluster, in the working directory, unless --dir names another. */
export const LOCAL_DIR = '.murmur'
