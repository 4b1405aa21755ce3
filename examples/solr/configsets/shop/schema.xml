<schema name="shop" version="1.6">
  <uniqueKey>id</uniqueKey>
  <field name="id" type="string" required="true"/>
  <field name="name" type="text"/>
  <field name="price" type="pint"/>
  <field name="_version_" type="plong" indexed="false" stored="false"/>

  <fieldType name="string" class="solr.StrField" docValues="true"/>
  <fieldType name="pint" class="solr.IntPointField" docValues="true"/>
  <fieldType name="plong" class="solr.LongPointField" docValues="true"/>
  <fieldType name="text" class="solr.TextField">
    <analyzer>
      <tokenizer name="standard"/>
      <filter name="lowercase"/>
      <filter name="stop" words="stopwords.txt"/>
    </analyzer>
  </fieldType>
</schema>
