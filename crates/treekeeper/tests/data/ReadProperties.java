import java.io.ByteArrayInputStream;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.StringJoiner;

/** Prints one line for each of the files 0, 1, ... of a directory: its entries as JSON, or null if Java refuses it. */
public class ReadProperties {
    public static void main(String[] arguments) throws Exception {
        for (int number = 0; Files.exists(Path.of(arguments[0], "" + number)); number++) {
            try {
                StringJoiner entries = new StringJoiner(",", "[", "]");
                load(Files.readAllBytes(Path.of(arguments[0], "" + number)))
                    .forEach((key, value) -> entries.add("[" + units(key) + "," + units(value) + "]"));
                System.out.println(entries);
            } catch (IllegalArgumentException malformed) {
                System.out.println("null");
            }
        }
    }

    static Properties load(byte[] bytes) throws Exception {
        Properties properties = new Properties();
        try {
            String text = StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            properties.load(new StringReader(text));
        } catch (CharacterCodingException latin1) {
            properties.load(new ByteArrayInputStream(bytes));
        }
        return properties;
    }

    /** A Java string may hold half of a surrogate pair, so it is printed as a list of UTF-16 code units. */
    static String units(Object text) {
        return java.util.Arrays.toString(text.toString().chars().toArray());
    }
}
