/** Shell scripts for a folder `$1` with everything that a careless copy loses. They need root. */

export const MAKE_ODD_FILES = String.raw`set -e
cd "$1"
chown 999:70 . && chmod 750 .
mkdir -p deep/er empty
echo data >deep/er/file && chown 1234:5678 deep/er/file
echo program >setuid && chmod 4755 setuid
echo linked >first && ln first second
ln -s /etc/passwd outside && ln -s ../nowhere deep/dangling
mkfifo pipe
echo odd >"$(printf 'not-utf8-\377 and\nline')"
truncate -s 64M sparse && echo end >>sparse
setfattr -n user.note -v hello first
setfattr -n trusted.note -v secret deep
setfacl -m u:4321:r-- deep/er/file
touch -d '2001-02-03 04:05:06.789' setuid
`;

/** Files with fixed times, as a reproducible build has them. */
export const MAKE_BUILD = String.raw`set -e
cd "$1"
mkdir now next
echo 1 | tee rewritten replaced now/file "$(printf 'odd\377\nname')" >small
echo 2 >next/file
find . -exec touch -d @1 {} +
`;

/** Gives them other content, and changes no size or time. */
export const REPLACE_BUILD = `set -e
cd "$1"
for file in rewritten odd*; do cp -p next/file "$file"; done
cp -p next/file new && mv new replaced
mv now old && mv next now && mv old next
`;

export const MAKE_HOLES = 'cd "$1"; truncate -s 8M sparse small';

/** Prints all that a copy must keep. */
export const DESCRIBE_FILES = String.raw`set -e
cd "$1"
find . ! -type d -printf '%p %y %m %U:%G %n %s %T@ %l\n' | sort
find . -type d -printf '%p %m %U:%G\n' | sort
find . -type f -print0 | sort -z | xargs -0 sha256sum
find . ! -type l -print0 | sort -z | xargs -0 getfattr -d -m - -e hex
[ ! -e sparse ] || echo "sparse: $(($(stat -c %b sparse) < 1024))"
`;
