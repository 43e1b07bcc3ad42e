# shellcheck shell=sh disable=SC2016
port=$0 path=$1 host=$2 limit=$3 wait=${4:-40}
result=$(nc -w 5 "$(hostname -i)" "$port" -e /ennead/busybox sh -c '
  printf "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: ennead\r\nAccept: */*\r\nConnection: close\r\n\r\n" "$0" "$1"
  if read -r -t "$2" _ status _; then echo "answered $status" >&2; else echo "was not answered" >&2; fi
' "$path" "$host" "$wait" 2>&1 | tr -d '\r')
case $result in
  *refused*)
    if nc -w 1 127.0.0.1 "$port" -e /ennead/busybox true 2>/dev/null
    then echo "it listens on 127.0.0.1 only: make it listen on 0.0.0.0, port $port"
    else echo "connection refused on port $port"; fi
    exit 1 ;;
  "answered "[1-9][0-9][0-9]*) echo "GET $path $result"; [ "${result#answered }" -lt "$limit" ] ;;
  *) echo "GET $path was not answered"; exit 1 ;;
esac
