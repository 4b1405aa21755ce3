import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import org.yaml.snakeyaml.Yaml;

/** Prints whether SnakeYAML loads each document, decoded as Dubbo does. The argument has one per line, in hexadecimal. */
public class ReadYaml {
    public static void main(String[] arguments) throws Exception {
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            try {
                String text = new String(HexFormat.of().parseHex(line), StandardCharsets.UTF_8);
                new Yaml().loadAll(text).forEach(document -> {});
                System.out.println("loaded");
            } catch (RuntimeException refused) {
                String message = String.valueOf(refused.getMessage());
                boolean isOurs = message.matches("(?s).*(\\(TAB\\)|\\(9\\)|special characters).*");
                System.out.println(isOurs ? "tab or encoding" : "other");
            }
        }
    }
}
