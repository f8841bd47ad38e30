/** The used part of picomatch, which is bundled. tsconfig.json points to this declaration. */

export default function picomatch(glob: string, options: { dot: true }): (name: string) => boolean;
