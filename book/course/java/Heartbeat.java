// The heartbeats of chapter 12, as a program that reads lines and writes lines.

// ANCHOR: heartbeat
class Node {
    final Map<String, Double> heard = new LinkedHashMap<>();
    final Set<String> down = new HashSet<>();
    double wakeAt;

    Node(double now, String peers, long seed) {
        for (var peer : peers.split(",")) if (!peer.isEmpty()) heard.put(peer, now);
        wakeAt = now + new SplittableRandom(seed).nextDouble(1000);
    }

    void receive(double now, String sender) {
        heard.put(sender, now);
        if (down.remove(sender)) say("tell", "up", sender);
    }

    void due(double now) {
        heard.forEach((peer, last) -> {
            say("send", peer, "alive");
            if (now - last >= 4000 && down.add(peer)) say("tell", "down", peer);
        });
        wakeAt = now + 1000;
    }
}

// Java's URL coding is that of forms, which writes a space as a plus.
String escape(String word) {
    return URLEncoder.encode(word, StandardCharsets.UTF_8).replace("+", "%20");
}

String unescape(String word) {
    return URLDecoder.decode(word.replace("+", "%2B"), StandardCharsets.UTF_8);
}

void say(String... words) {
    IO.println(Stream.of(words).map(this::escape).collect(Collectors.joining(" ")));
}

void main() {
    var nodes = new HashMap<String, Node>();
    for (String line; (line = IO.readln()) != null; ) {
        var words = Stream.of(line.split(" ", -1)).map(this::unescape).toList();
        var number = words.get(0);
        var now = Double.parseDouble(words.get(2));
        switch (words.get(1)) {
            case "start" -> nodes.put(number, new Node(now, words.get(4), Long.parseLong(words.get(5))));
            case "receive" -> nodes.get(number).receive(now, words.get(3));
            case "due" -> nodes.get(number).due(now);
            default -> {}
        }
        say("done", Double.toString(nodes.get(number).wakeAt));
    }
}
// ANCHOR_END: heartbeat
