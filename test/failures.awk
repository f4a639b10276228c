# Prints the failed tests in the output of `go test`, with or without -v, each with the first and
# last lines of its last messages. The logs of its processes follow the cause, and would hide it.
function show(line) { if (!shown[line]++) print substr(line, 1, 400) }
function flush(i) {
	if (failed != "") for (i = (n[failed] > 30 ? n[failed] - 30 : 0); i < n[failed]; i++) show(said[failed, i])
	failed = ""
}
/^[^ \t]/ { flush() }
/^=== (RUN|CONT|NAME) +/ { name = $3; sub("/.*", "", name) }
/^(--- FAIL|FAIL|panic:|WARNING: DATA RACE)/ { show($0) }
/^--- FAIL/ { failed = name = $3 }
/^ +process\.go:[0-9]+: the log of / { quoting = 1; next }
!/^        / { quoting = 0 }
quoting { next }
/^ +[a-z0-9_]+\.go:[0-9]+: / { said[name, n[name]++] = $0; continued = 0; next }
/^        +[^ ]/ && n[name] { if (!continued++) n[name]++; said[name, n[name] - 1] = $0 }
END { flush() }
